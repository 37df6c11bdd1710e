package raftnode

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// The members are listed twice: in the state, and in raft's configuration, which says who votes. Whoever counts a majority here asks the
// latter (consensus.Core.Voters).
//
// raft has to hear of each change exactly once, before it hears that the change is applied: told of an old one, it would make a voter a
// learner again. The state is no measure for that. One that came from a peer may have changes that raft has not heard of yet.

// reconfigure tells raft of the changes among entries that were applied.
func (n *Node) reconfigure(entries []*raftpb.Entry) {
	changed := false
	for _, e := range entries {
		if e.GetType() != raftpb.EntryConfChange || e.GetIndex() <= n.core.ConfigIndex() {
			continue
		}
		change := &raftpb.ConfChange{}
		err := proto.Unmarshal(e.GetData(), change)
		invariant.Check(err == nil, "entry %d is a change of members that cannot be read: %v", e.GetIndex(), err)
		old := n.core.Voters()
		n.core.ApplyConfChange(e.GetIndex(), change)
		n.membership.configChanged(apply.ChangeIn(e.GetData()), old)
		n.alarms.withdraw()
		changed = changed || change.GetNodeId() != 0
	}
	if changed {
		n.leases.MembersChanged()
		n.observe() // a leader that was removed leads no more
	}
}

// Configuration is raft's own, with the index up to which it has all changes. The node counts majorities with a copy. For simulations, which
// compare the two; nil while raft does not run.
func (n *Node) Configuration() (upTo uint64, voters, learners []uint64) {
	if !n.core.Running() {
		return 0, nil, nil
	}
	n.core.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.IsLearner {
			learners = append(learners, id)
		} else {
			voters = append(voters, id)
		}
	})
	return n.core.ConfigIndex(), voters, learners
}

// followMembers does what depends on who the members are, after a change in the state.
func (n *Node) followMembers(old *apply.View) {
	v := n.view
	if old != nil && old.Roster == v.Roster && sameMembers(old.Members, v.Members) {
		return
	}
	if old != nil {
		// The checks before a start read the members from the state file, and a flush marks the directory with a new cluster version.
		n.state.flushSoon()
	}
	n.door.Know(v.Roster)
	if old != nil && old.Settled() && n.state.durable >= old.Roster.Change {
		n.door.Forget(old.Roster.Removed)
	}
	for _, id := range v.Roster.Removed {
		n.live.Remove(id)
		n.sender.forget(id)
	}
	n.listMembers()
	n.tellPeers()
}

// sameMembers compares lists that are never changed in place.
func sameMembers(a, b []apply.Member) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// tellPeers says whom messages may go to. A member that was removed stays a peer until its removal is settled: its vote may be needed.
func (n *Node) tellPeers() {
	if n.cfg.Peers == nil {
		return
	}
	peers, level := n.Members(), 0
	if n.view != nil {
		level = n.view.Roster.Level
	}
	if n.view != nil && !n.view.Settled() {
		for _, m := range n.peers {
			if n.view.Roster.WasRemoved(m.ID) {
				peers = append(peers[:len(peers):len(peers)], m)
			}
		}
	}
	n.peers = peers
	n.cfg.Peers(peers, level)
}
