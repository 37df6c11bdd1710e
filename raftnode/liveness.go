package raftnode

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// liveness is the failure detector: it records when each peer last made contact.
//
// Callers ask three different questions:
//
//   - Is the peer reachable (reachable, heardWithin)? Any message counts. The answer selects a transferee or a snapshot source, and explains
//     a timeout. A wrong "no" costs little, so these use the monotonic clock.
//   - Does the peer take part in Raft (alive)? Only Raft messages count, because a member that is repairing its WAL sends requests, but can
//     neither vote nor acknowledge. The answer guards configuration changes.
//   - For how long has the peer been silent (liveness_report.go)? The answer is shown to operators, and can lead to the replacement of a
//     voter.
//
// The last two use the pause-safe clock, so that a leader whose own process was paused does not conclude that its peers are dead.
type liveness struct {
	*replica
	clock steady.Clock

	lastMessage map[uint64]contact       // of any kind
	lastRaft    map[uint64]time.Duration // the last Raft message, on the pause-safe clock
	lastLeader  time.Duration            // the last message from a leader of the current or a later term, on the pause-safe clock
	responded   map[uint64]bool          // peers that have sent a Raft message since beginProbe
	booted      map[uint64]time.Duration // when peers booted that have not acknowledged an append since, on the monotonic clock

	report livenessReport
}

// contact is the time of a message on both clocks.
type contact struct{ monotonic, steady time.Duration }

func newLiveness(r *replica) *liveness {
	return &liveness{
		replica:     r,
		clock:       steady.New(r.env.Clock, r.cfg.Tick),
		lastMessage: map[uint64]contact{},
		lastRaft:    map[uint64]time.Duration{},
		responded:   map[uint64]bool{},
		booted:      map[uint64]time.Duration{},
	}
}

// now returns the time on the pause-safe clock.
func (l *liveness) now() time.Duration { return l.clock.Now() }

// received records a message from a peer.
func (l *liveness) received(m *peerpb.Message) {
	from, now := m.GetFrom(), l.now()
	l.lastMessage[from] = contact{monotonic: l.env.Clock.Now(), steady: now}
	if b, ok := m.GetBody().(*peerpb.Message_Raft); ok {
		l.lastRaft[from], l.responded[from] = now, true
		if b.Raft.GetType() == raftpb.MsgAppResp && !b.Raft.GetReject() {
			delete(l.booted, from)
		}
	}
}

// stepped records a message that is passed to raft, if a current leader sent it.
func (l *liveness) stepped(m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.GetTerm() >= l.term {
			l.lastLeader = l.now()
		}
	}
}

// peerBooted records that a peer has started a new process.
func (l *liveness) peerBooted(id uint64) { l.booted[id] = l.env.Clock.Now() }

// peerExited records that a peer's process has ended, so that no configuration change counts on the peer.
func (l *liveness) peerExited(id uint64) {
	delete(l.lastRaft, id)
	delete(l.responded, id)
	delete(l.booted, id)
}

// peerRemoved forgets a member that has left the cluster.
func (l *liveness) peerRemoved(id uint64) {
	delete(l.lastMessage, id)
	delete(l.lastRaft, id)
	delete(l.booted, id)
}

// lastHeard returns the monotonic time of a peer's last message, or 0 if there was none.
func (l *liveness) lastHeard(id uint64) time.Duration { return l.lastMessage[id].monotonic }

// everHeard returns the peers that have sent a message since this node started, ordered by ID.
func (l *liveness) everHeard() []uint64 { return slices.Sorted(maps.Keys(l.lastMessage)) }

// heardWithin reports whether a peer has sent a message within the given period before now.
func (l *liveness) heardWithin(id uint64, period, now time.Duration) bool {
	at, ok := l.lastMessage[id]
	return ok && now-at.monotonic < period
}

// reachable reports whether a peer has sent a message within the last election timeout.
func (l *liveness) reachable(id uint64, now time.Duration) bool {
	return l.heardWithin(id, l.cfg.electionTimeout(), now)
}

// othersHaveQuorum reports whether the reachable voters form a quorum without this node.
func (l *liveness) othersHaveQuorum() bool {
	now := l.env.Clock.Now()
	return l.core.Voters().Elect(func(id uint64) bool { return id != l.self.Member && l.reachable(id, now) })
}

// starting reports whether a peer has booted recently and has not acknowledged an append yet. It may be fetching a snapshot.
func (l *liveness) starting(id uint64, now time.Duration) bool {
	at, ok := l.booted[id]
	return ok && now-at < startPatience
}

// leaderActive reports whether a leader has sent a message within the last election timeout.
func (l *liveness) leaderActive() bool { return l.now()-l.lastLeader < l.cfg.electionTimeout() }

// hasQuorum reports whether a leader has heard from a quorum, or a follower from its leader, within a third of an election timeout. Raft
// itself takes up to two election timeouts to notice the loss of quorum.
func (l *liveness) hasQuorum() bool {
	since := l.now() - max(l.cfg.electionTimeout()/3, 2*l.cfg.Tick)
	if !l.leads() {
		return l.leader != 0 && l.lastLeader >= since
	}
	return l.core.Voters().Elect(func(id uint64) bool { return id == l.self.Member || l.lastRaft[id] >= since })
}

// alive reports whether a member has taken part in Raft within the last election timeout.
func (l *liveness) alive(id uint64) bool {
	at, ok := l.lastRaft[id]
	return id == l.self.Member || ok && l.now()-at < l.cfg.electionTimeout()
}

// conclusive reports whether this leader can rely on a negative result of alive. Followers send messages only to the leader, so a new
// leader has to wait until every member has responded, or for an election timeout.
func (l *liveness) conclusive() bool {
	r, silent := &l.report, func(m apply.Member) bool { return !l.alive(m.ID) }
	return r.term == l.term && l.now()-r.leaderSince >= l.cfg.electionTimeout() || !slices.ContainsFunc(l.view.Members, silent)
}

// beginProbe discards earlier responses, so that answeredProbe counts only messages that arrive from now on.
func (l *liveness) beginProbe() { clear(l.responded) }

// answeredProbe reports whether a member has sent a Raft message since beginProbe.
func (l *liveness) answeredProbe(id uint64) bool { return id == l.self.Member || l.responded[id] }
