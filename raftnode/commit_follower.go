package raftnode

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/consensus"
)

// followerCommit lets a follower find out by itself that its clients' writes are committed.
//
// In plain Raft, a write through a follower takes two round trips: the command goes to the leader and the entry comes back; then the
// acknowledgement goes to the leader and the commit index comes back. With three voters the second round trip is unnecessary. The leader and
// the follower are a quorum, so an entry of the leader's term is committed as soon as both have it on disk, whether or not the leader knows.
//
// So the leader acknowledges entries as well, to the follower whose commands they contain. When the follower has both that acknowledgement
// and its own WAL sync, it advances its commit index, applies the entry and responds to its client. The full argument is in
// docs/decisions/0012-commits-found-by-followers.md.
//
// Invariants:
//
//   - The leader acknowledges only entries of its own term that are durable on its disk, and only to a follower that forms a quorum with it.
//   - The follower commits only entries of that same term that are durable on its disk.
//   - A client may see an entry before the leader's commit index covers it. So the leader never gives out a read index below the highest
//     index that it has acknowledged; see readQueue.visibleIndex.
type followerCommit struct {
	*replica
	notices    *notices // knows which followers wait for which entries
	leadership interface{ resigned() bool }

	sent     sentAcks    // as the leader
	received receivedAck // as a follower
}

// sentAcks is what this node has acknowledged as the leader of a term.
type sentAcks struct {
	term       uint64
	byFollower map[uint64]uint64
	highest    uint64
}

// receivedAck is the latest acknowledgement from a leader.
type receivedAck struct {
	term, index uint64
	// redundant is the index of the MsgAppResp with which raft will respond to raftmsg.Commit, or 0.
	redundant uint64
}

// appended runs when new entries have become durable on this node.
func (f *followerCommit) appended() {
	f.acknowledge()
	f.commit()
}

// acknowledge sends the leader's durable index to the followers whose clients wait for it.
func (f *followerCommit) acknowledge() {
	if len(f.notices.awaited) == 0 || f.leadership.resigned() {
		return
	}
	for _, follower := range slices.Sorted(maps.Keys(f.notices.awaited)) {
		ack := f.core.LeaderAck(follower, f.notices.awaited[follower])
		if ack == nil {
			continue
		}
		if f.sent.term != ack.GetTerm() {
			f.sent = sentAcks{term: ack.GetTerm(), byFollower: map[uint64]uint64{}}
		}
		if sent, index := &f.sent, ack.GetIndex(); index > sent.byFollower[follower] {
			sent.byFollower[follower], sent.highest = index, max(sent.highest, index)
			f.notices.foundOut(follower, index)
			f.transmit(ack)
		}
	}
}

// highestAcknowledged returns the highest index that this node has acknowledged as the leader of the given term, or 0.
func (f *followerCommit) highestAcknowledged(term uint64) uint64 {
	if term != f.sent.term {
		return 0
	}
	return f.sent.highest
}

// receiveAck handles a successful MsgAppResp if it comes from the current leader.
func (f *followerCommit) receiveAck(m *raftpb.Message) {
	if s := f.core.Status(); m.GetTerm() != s.Term || m.GetFrom() != s.Leader {
		return
	}
	if m.GetTerm() != f.received.term || m.GetIndex() > f.received.index {
		f.received.term, f.received.index = m.GetTerm(), m.GetIndex()
		f.commit()
	}
}

// commit advances a follower's commit index to the last entry that is durable both here and on the leader.
func (f *followerCommit) commit() {
	s := f.core.Status()
	if f.received.term != s.Term || s.Role != raft.StateFollower || s.Leader == raft.None {
		return
	}
	index := min(f.received.index, f.core.LastDurable().Index)
	if !f.core.Commit(s.Leader, consensus.EntryID{Index: index, Term: s.Term}) {
		return
	}
	f.received.redundant = index
	f.stats.CommitsFound++
	f.schedule()
}

// dropsRedundant reports whether an outgoing message is raft's response to raftmsg.Commit. The leader already got the same acknowledgement
// when the entry became durable.
func (f *followerCommit) dropsRedundant(m *raftpb.Message) bool {
	r := &f.received
	if r.redundant == 0 || m.GetType() != raftpb.MsgAppResp || m.GetReject() || m.GetIndex() != r.redundant {
		return false
	}
	r.redundant = 0
	return true
}
