package raftbehaviour

import (
	"reflect"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
)

// TestHandMadeMessages has a case for each function of package raftmsg, whose comments state the behaviour that is checked here.
func TestHandMadeMessages(t *testing.T) {
	t.Run("LeaderAck is ignored by a follower", func(t *testing.T) {
		_, leader, follower := withUncommittedEntries(t)
		before := follower.Status()
		follower.step(raftmsg.LeaderAck(leader.id, follower.id, leader.term(), leader.last().GetIndex()))
		if out := follower.turn(); len(out) > 0 || !reflect.DeepEqual(follower.Status(), before) {
			t.Errorf("the follower sends %v, and went from %v to %v", out, before, follower.Status())
		}
	})

	t.Run("Commit advances the commit index and keeps later entries", func(t *testing.T) {
		_, leader, follower := withUncommittedEntries(t)
		last := follower.last().GetIndex()
		follower.step(raftmsg.Commit(leader.id, follower.id, leader.term(), last-1, leader.term()))
		expectAck(t, follower.turn(), leader.id, last-1)
		if follower.applied.index != last-1 || follower.last().GetIndex() != last {
			t.Errorf("applied %d of %d entries, want %d of %d", follower.applied.index, follower.last().GetIndex(), last-1, last)
		}
	})

	t.Run("Commit does nothing if the entry has another term", func(t *testing.T) {
		_, leader, follower := withUncommittedEntries(t)
		before := follower.commit()
		follower.step(raftmsg.Commit(leader.id, follower.id, leader.term(), follower.last().GetIndex(), leader.term()-1))
		if follower.turn(); follower.commit() != before {
			t.Errorf("the commit index went from %d to %d", before, follower.commit())
		}
	})

	t.Run("Commit is accepted from a peer that does not lead, and ForgetLeader allows an election", func(t *testing.T) {
		c, _, follower := withUncommittedEntries(t)
		c.restart()
		before, last := follower.BasicStatus(), follower.last().GetIndex()
		follower.hear(3, last)
		follower.turn()
		after := follower.BasicStatus()
		if after.GetCommit() != last || after.Lead != raft.None || after.GetTerm() != before.GetTerm() || after.GetVote() != before.GetVote() {
			t.Errorf("after a hint for index %d the follower went from %v to %v", last, before, after)
		}
		c.elect(1, 1, 2) // with CheckQuorum, a follower that still had a leader would not vote
	})

	t.Run("EmptySnapshot makes a follower report its commit index, and the leader resumes with entries", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		leader, follower := c.elect(1, 1, 2, 3), c.node(3)
		// The follower stores three entries, but the leader never learns that, and compacts two of them.
		c.lost = func(m *raftpb.Message) bool { return m.GetFrom() == follower.id }
		leader.put(3)
		c.run(1, 2, 3)
		position := follower.commit()
		leader.put(1)
		c.run(1, 2)
		if _, err := leader.disk.CreateSnapshot(leader.commit(), leader.applied.conf, nil); err != nil {
			t.Fatal(err)
		}
		if err := leader.disk.Compact(position - 1); err != nil {
			t.Fatal(err)
		}
		leader.ReportUnreachable(follower.id)
		c.lost = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgSnap }
		c.pass(1, 1, 2, 3)
		if p := leader.Status().Progress[follower.id]; p.PendingSnapshot <= position {
			t.Fatalf("the leader has not offered a snapshot beyond index %d: %v", position, &p)
		}

		follower.step(raftmsg.EmptySnapshot(leader.id, follower.id, leader.term()))
		out := follower.turn()
		expectAck(t, out, leader.id, position)
		follower.expect("voters=(1 2 3)")
		leader.step(out...)
		if c.run(1, 2, 3); follower.applied.index != leader.applied.index {
			t.Errorf("without the snapshot the follower has applied %d of %d entries", follower.applied.index, leader.applied.index)
		}
	})

	t.Run("ReadIndexResponse gives the follower a read state and commits nothing", func(t *testing.T) {
		_, leader, follower := withUncommittedEntries(t)
		before, index := follower.commit(), follower.last().GetIndex()
		follower.ReadIndex([]byte("context"))
		out := follower.turn()
		if len(out) != 1 || out[0].GetType() != raftpb.MsgReadIndex || out[0].GetFrom() != follower.id {
			t.Fatalf("the follower sends %v", out)
		}
		follower.step(raftmsg.ReadIndexResponse(out[0], leader.id, leader.term(), index))
		follower.turn()
		if want := []raft.ReadState{{Index: index, RequestCtx: []byte("context")}}; !reflect.DeepEqual(follower.reads, want) {
			t.Errorf("read states are %v, want %v", follower.reads, want)
		}
		if follower.commit() != before {
			t.Errorf("the commit index went from %d to %d", before, follower.commit())
		}
	})

	t.Run("WithoutEntries replaces a repeated probe, and the leader sends the entries if they were lost", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		leader, follower := c.elect(1, 1, 2, 3), c.node(3)
		position := follower.commit()
		leader.ReportUnreachable(follower.id)
		leader.put(2)
		c.run(1, 2)
		var probes []*raftpb.Message
		c.lost = func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgApp && m.GetIndex() == position {
				probes = append(probes, m)
			}
			return m.GetType() == raftpb.MsgApp
		}
		if c.pass(3, 1, 2, 3); len(probes) != 3 || len(probes[2].GetEntries()) != 2 {
			t.Fatalf("three heartbeats caused the probes %v", probes)
		}

		c.lost = nil
		follower.step(raftmsg.WithoutEntries(probes[2]))
		out := follower.turn()
		if expectAck(t, out, leader.id, position); follower.commit() != position {
			t.Errorf("the commit index went from %d to %d", position, follower.commit())
		}
		leader.step(out...)
		if c.run(1, 2, 3); follower.applied.index != position+2 {
			t.Errorf("the follower has applied %d of %d entries", follower.applied.index, position+2)
		}
	})

	t.Run("NewerTerm deposes a leader that has a quorum", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		leader := c.elect(1, 1, 2, 3)
		term := leader.term() + 5
		leader.step(raftmsg.NewerTerm(3, leader.id, term))
		if c.leader(1) != 0 || leader.term() != term {
			t.Fatalf("the leader is %v in term %d", leader.BasicStatus().RaftState, leader.term())
		}
		c.pass(patient, 1, 2)
		if next := c.leader(1, 2); next == 0 || c.node(next).term() <= term {
			t.Errorf("member %d leads, want a leader in a term after %d", next, term)
		}
	})
}

// withUncommittedEntries returns three voters. The leader and one follower have stored two entries that neither knows to be committed.
func withUncommittedEntries(t *testing.T) (c *cluster, leader, follower *node) {
	t.Helper()
	c = newCluster(t, 3, voters(1, 2, 3))
	leader, follower = c.elect(1, 1, 2, 3), c.node(2)
	c.lost = func(m *raftpb.Message) bool { return m.GetFrom() == follower.id }
	leader.put(2)
	c.run(1, 2)
	c.lost = nil
	if last := follower.last().GetIndex(); follower.commit() != last-2 {
		t.Fatalf("the follower has committed %d of %d entries", follower.commit(), last)
	}
	return c, leader, follower
}

func expectAck(t *testing.T, out []*raftpb.Message, to, index uint64) {
	t.Helper()
	isAck := func(m *raftpb.Message) bool {
		return m.GetType() == raftpb.MsgAppResp && !m.GetReject() && m.GetTo() == to && m.GetIndex() == index
	}
	if len(out) != 1 || !isAck(out[0]) {
		t.Fatalf("the follower sends %v, want one acknowledgement of index %d to member %d", out, index, to)
	}
}

func (n *node) term() uint64   { return n.BasicStatus().GetTerm() }
func (n *node) commit() uint64 { return n.BasicStatus().GetCommit() }

// put proposes that many entries.
func (n *node) put(entries int) {
	n.t.Helper()
	for range entries {
		if err := n.Propose([]byte("x")); err != nil {
			n.t.Fatal(err)
		}
	}
}
