package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// handoverUnits is for how long a leader that is low on space accepts writes while it tries to hand over. After that, it keeps the rest of
// its space for deletes.
const handoverUnits = 4

// spaceQuorum determines whether the cluster needs this member's disk. A member that is low on space stops the cluster's writes only if
// the other voters lack a quorum that responds, keeps up and has space. Otherwise the member continues until its disk is full, and then
// falls behind like a member with a stalled disk.
//
// Followers report a lack of space in their heartbeat responses, and the leader tells each follower in its heartbeats whether it is
// dispensable.
type spaceQuorum struct {
	*replica
	live     *liveness
	progress *progressMonitor
	space    *diskSpace
	sender   *snapshotSender

	needed bool // according to the latest heartbeat
}

// stopsWrites reports whether this member's disk is a reason to reject requests that grow the store.
func (q *spaceQuorum) stopsWrites() bool {
	if q.space.low && q.leads() {
		overdue := q.live.since(q.space.leadsLowSince) > handoverUnits*q.live.Unit()
		return q.cfg.ManualPlacement || overdue || !q.dispensable(q.self.Member)
	}
	return q.space.low && q.needed
}

func (q *spaceQuorum) dispensable(member uint64) bool {
	return q.storesWithout(member, func(uint64) bool { return true })
}

// provenDispensable is like dispensable, but does not count on voters that a new leader has not heard yet, or that have accepted
// none of its appends.
func (q *spaceQuorum) provenDispensable(member uint64) bool {
	return q.storesWithout(member, func(id uint64) bool { return q.live.Responds(id) && q.live.Match(id) > 0 })
}

// storesWithout reports whether this leader and the selected followers can store new entries on a quorum that excludes a member.
func (q *spaceQuorum) storesWithout(member uint64, selected func(id uint64) bool) bool {
	return q.core.Voters().Elect(func(id uint64) bool {
		counts := id == q.self.Member || selected(id)
		return id != member && counts && q.stores(id)
	})
}

// keepsFollowersAlarm reports whether this leader rejects puts because of an alarm of another member that it cannot clear. It counts on
// a responding voter that has accepted no append yet, because that voter soon either accepts one or is stuck.
func (q *spaceQuorum) keepsFollowersAlarm() bool {
	return q.view != nil && slices.ContainsFunc(q.view.Members, func(m apply.Member) bool {
		raised := m.ID != q.self.Member && q.view.HasAlarm(noSpaceAlarm(m.ID))
		mayHaveSpace := q.live.Responds(m.ID) && !q.live.LowOnSpace(m.ID) || q.live.LongUnheard(m.ID)
		return raised && !mayHaveSpace && !q.storesWithout(m.ID, q.live.Responds)
	})
}

// annotate adds this member's knowledge to an outgoing heartbeat or heartbeat response.
func (q *spaceQuorum) annotate(envelope *peerpb.Message) {
	switch m := envelope.GetRaft(); m.GetType() {
	case raftpb.MsgHeartbeat:
		envelope.Dispensable, envelope.OwnsAlarms = q.dispensable(m.GetTo()), true // followers up to 0.5.0 read OwnsAlarms
	case raftpb.MsgHeartbeatResp:
		envelope.LowOnSpace = q.space.low
	}
}

// stores reports whether the leader can count on a voter to store new entries.
func (q *spaceQuorum) stores(id uint64) bool {
	if id == q.self.Member {
		return true // a leader without space raises its own alarm if it is needed
	}
	mayBeAlive := q.live.Alive(id) || !q.live.conclusive()
	hasSpace := !q.live.LowOnSpace(id) && !q.view.HasAlarm(noSpaceAlarm(id))
	return mayBeAlive && hasSpace && q.progress.obstacleOf(id, q.term) == peerpb.Obstacle_NONE
}

func (q *spaceQuorum) received(envelope *peerpb.Message) {
	switch m := envelope.GetRaft(); {
	case m.GetTerm() < q.term:
	case m.GetType() == raftpb.MsgHeartbeat:
		q.needed = !envelope.GetDispensable()
	case m.GetType() == raftpb.MsgHeartbeatResp:
		if q.live.LowOnSpace(m.GetFrom()) && !envelope.GetLowOnSpace() {
			q.sender.retryFailed(m.GetFrom())
		}
	}
}
