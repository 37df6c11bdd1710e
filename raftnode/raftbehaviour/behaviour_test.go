// Package raftbehaviour shows what raft does, alone and in memory, where configuration changes and hand-made messages rely on it. When an upgrade of raft fails here,
// what the comment of that test says has to be thought over. The comments name functions of package raftnode.
//
// # What QuorumKV relies on in raft
//
// Package raftmsg states what the hand-made messages rely on, and this list has the other dependencies. Files are in raftnode, TestRaft runs the
// bare library, and a name that ends in .txt is a script in raftnode/testdata. docs/decisions/0014-what-we-rely-on-in-dependencies.md has the
// steps of an upgrade.
//
//   - raft replaces a configuration change by an empty entry while an older change may be unapplied. Code: membership.step,
//     membership.appliedTo. Test: TestRaft.
//   - A change counts as applied with its batch, and raft applies a repeated change again. A snapshot's configuration takes effect when
//     raft accepts the snapshot, before it is installed. Code: reconfigure, Core.batchFor. Test: TestRaft.
//   - After a restart, a node may campaign with a configuration that is two changes old, unless its commit index is raised. Code:
//     Core.Start, settledBefore. Test: TestRaft.
//   - A learner votes when asked. A removed member's vote may still be needed. A leader that applies its own removal steps down without
//     notifying the other members. Code: membership_*.go, commit_hints.go. Test: TestRaft.
//   - raft ignores MsgTimeoutNow while a committed configuration change is unapplied, and accepts the message a second time. Code: takeover
//     in transfer.go. Test: members_new_voter_leads.txt.
//   - A vote in the Responses of a MsgStorageAppend needs only the hard state to be durable, so it may overtake the entries. Code:
//     Core.Votes. Test: space_votes.txt.
//   - With asynchronous storage writes, raft sends MsgVote before the sync, and can win without its own vote. We hold the request until the
//     MsgStorageAppend that follows it in the same Ready is durable. Code: Core.Ready. Test: vote_durable_term.txt, vote_durable_log.txt.
//   - raft's commit index can cover entries that replace durable ones, but raft applies only entries that are durable. Code:
//     Core.Committed. Test: TestFactsDuringTruncation.
//   - A MsgApp without entries may be delayed, or replaced by a later MsgApp to the same follower. Code: notices.go. Test: notices.txt.
//   - A new leader holds reads back until it commits in its term, but a single voter does not. Code: newLeader. Test: newleader.txt,
//     newleader_single.txt.
//   - ForgetLeader lets a follower vote at once. Campaign starts a pre-vote, and may be repeated. Code: succession.go. Test: gone.txt.
//   - Propose copies its argument, so we reuse the buffer. Code: propose.go. Test: TestRaftCopiesProposals.
//   - raft does not validate messages. We reject the malformed ones that would make it panic or treat them as local messages. Code:
//     transport/check.go. Test: TestCheck, FuzzReceive in server.
//   - Tests only: raft's only randomness is the election timeout, drawn from crypto/rand.Reader, which tests replace. Code:
//     test/tools/sim/run.go. Test: TestSameSeedSameTrace.
package raftbehaviour

import (
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestRaft(t *testing.T) {
	// So membership.step proposes a change only when an entry of the leader's own term is applied and the last change is settled, and
	// membership.appliedTo looks at what became of it.
	t.Run("a change is replaced by an empty entry while an older one may not be applied", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		c.elect(1, 1, 2, 3)
		expectReplaced := func(leader *node, id uint64) {
			t.Helper()
			leader.propose(addLearner(id))
			c.run(1, 2, 3)
			if e := leader.last(); e.GetType() != raftpb.EntryNormal || len(e.GetData()) > 0 {
				t.Errorf("the log has %v", e)
			}
			leader.busy = false
			c.run(1, 2, 3)
			leader.propose(addLearner(id))
			c.run(1, 2, 3)
			if e := leader.last(); e.GetType() != raftpb.EntryConfChange {
				t.Errorf("after all was applied the log has %v", e)
			}
		}
		c.node(1).busy = true
		c.node(1).propose(addLearner(4))
		c.run(1, 2, 3)
		expectReplaced(c.node(1), 5)

		c.restart()
		c.node(2).busy = true // with what it found in its log
		c.elect(2, 1, 2, 3)
		expectReplaced(c.node(2), 6)
	})

	// So reconfigure tells raft of a change before raft hears that its batch is applied, and of none a second time.
	t.Run("a change counts as applied with its batch, and an old one is made again", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		leader := c.elect(1, 1, 2, 3)
		leader.busy = true
		leader.propose(addLearner(4))
		c.run(1, 2, 3)
		for _, batch := range leader.batches {
			leader.step(batch.GetResponses()...)
		}
		leader.propose(addLearner(5))
		c.run(1, 2, 3)
		if e := leader.last(); e.GetType() != raftpb.EntryConfChange {
			t.Errorf("the next change waits for one of which raft has not heard: the log has %v", e)
		}
		leader.expect("voters=(1 2 3)")

		c = newCluster(t, 3, voters(1, 2, 3))
		leader = c.elect(1, 1, 2, 3)
		leader.ApplyConfChange(addLearner(4))
		leader.ApplyConfChange(addVoter(4))
		leader.expect("voters=(1 2 3 4)")
		leader.ApplyConfChange(addLearner(4))
		leader.expect("voters=(1 2 3) learners=(4)")
	})

	// So acceptedSnapshot takes over the members of a snapshot when raft does, and reconfigure passes over the changes of older batches.
	t.Run("the members are those of a snapshot once it is accepted, while an older batch is being applied", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		c.elect(1, 1, 2, 3)
		follower := c.node(3)
		follower.busy = true
		c.change(addLearner(4), 1, 2, 3)
		if follower.expect("voters=(1 2 3)"); len(follower.batches) == 0 {
			t.Fatal("nothing is being applied")
		}
		follower.step(&raftpb.Message{
			Type: raftpb.MsgSnap.Enum(), From: new(uint64(1)), To: new(uint64(3)), Term: new(follower.BasicStatus().GetTerm()),
			Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
				Index: new(uint64(100)), Term: new(follower.BasicStatus().GetTerm()), ConfState: voters(1, 2, 3, 4),
			}},
		})
		follower.expect("voters=(1 2 3 4)")
		follower.apply() // and tell raft of the change in it, which does harm
		follower.expect("voters=(1 2 3) learners=(4)")
	})

	// So each change concerns one member (ConfChange), and the settling entry is a change of member 0.
	t.Run("joint members need two majorities, and an empty ConfChangeV2 panics without them", func(t *testing.T) {
		c := newCluster(t, 5, voters(1, 2, 3))
		leader := c.elect(1, 1, 2, 3)
		c.change(&raftpb.ConfChangeV2{
			Transition: raftpb.ConfChangeTransitionJointExplicit.Enum(),
			Changes: []*raftpb.ConfChangeSingle{
				{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(2))},
				{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(3))},
				{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(4))},
				{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(5))},
			},
		}, 1, 2, 3, 4, 5)
		leader.expect("voters=(1 4 5)&&(1 2 3)")
		for _, half := range [][]uint64{{1, 4, 5}, {1, 2, 3}} {
			if err := leader.Propose([]byte("x")); err != nil {
				t.Fatal(err)
			}
			c.run(half...)
			if leader.BasicStatus().GetCommit() >= leader.last().GetIndex() {
				t.Errorf("%v commit by themselves", half)
			}
			c.pass(1, 1, 2, 3, 4, 5)
			if leader.BasicStatus().GetCommit() < leader.last().GetIndex() {
				t.Error("all of them do not commit")
			}
		}
		c.keep(1, 2, 3, 4, 5)
		c.restart()
		for _, half := range [][]uint64{{1, 4, 5}, {1, 2, 3}} {
			c.campaign(1, half...)
			if c.leader(1) != 0 {
				t.Errorf("%v elect by themselves", half)
			}
		}
		leader = c.elect(1, 1, 2, 3, 4, 5)
		leader.ApplyConfChange(&raftpb.ConfChangeV2{})
		leader.expect("voters=(1 4 5)")
		func() {
			defer func() {
				if recover() == nil {
					t.Error("members that are not joint are left without a panic")
				}
			}()
			leader.ApplyConfChange(&raftpb.ConfChangeV2{})
		}()

		c = newCluster(t, 3, voters(1, 2, 3))
		leader = c.elect(1, 1, 2, 3)
		c.change(addVoter(0), 1, 2, 3)
		if e := leader.last(); e.GetType() != raftpb.EntryConfChange || leader.applied.index != e.GetIndex() {
			t.Errorf("a change of member 0 is %v in the log, applied up to %d", e, leader.applied.index)
		}
		leader.expect("voters=(1 2 3)")
	})

	// So startRaft raises the commit index to the last but one change in the log (settledBefore).
	t.Run("a node stands for election with members of two changes ago, unless it knows that a change is committed", func(t *testing.T) {
		c := newCluster(t, 5, voters(1, 2, 3))
		c.elect(1, 1, 2, 3)
		lastButOne := c.change(addVoter(4), 1, 2, 3, 4, 5)
		c.change(addVoter(5), 1, 2, 3, 4, 5)
		c.keep(3, 4, 5)
		c.restart()

		late := c.node(1)
		late.start(lastButOne)
		if err := late.Campaign(); err != nil || late.BasicStatus().RaftState != raft.StateFollower {
			t.Errorf("with a change that is not applied it is %v, %v", late.BasicStatus().RaftState, err)
		}
		c.run(1, 2)
		late.expect("voters=(1 2 3 4)")
		if c.campaign(1, 1, 2); c.leader(1) != 0 {
			t.Error("two of four elect")
		}

		late.start(0)
		late.expect("voters=(1 2 3)")
		c.elect(1, 1, 2)
		c.elect(3, 3, 4, 5)
		if a, b := late.BasicStatus().GetTerm(), c.node(3).BasicStatus().GetTerm(); a != b {
			t.Errorf("the two leaders have the terms %d and %d", a, b)
		}
	})

	// So a member that was removed votes and acknowledges until it is told that the removal is settled (endRemoved, tellPeers).
	t.Run("a leader that forgets that a removal is committed needs the vote of the removed member", func(t *testing.T) {
		c := newCluster(t, 2, voters(1, 2))
		leader := c.elect(1, 1, 2)
		c.change(remove(2), 1, 2)
		leader.expect("voters=(1)")
		c.node(2).expect("voters=(1)")
		kept := leader.applied
		leader.start(0)
		if c.pass(patient, 1); c.leader(1) != 0 {
			t.Error("it is elected alone")
		}
		if c.pass(patient, 1, 2); c.leader(1) == 0 {
			t.Error("it is not elected with the removed member's vote")
		}

		leader.kept = kept
		leader.start(0)
		c.elect(1, 1)
	})

	// So a leader hands over before it is removed (membership.transferFirst).
	t.Run("a leader that applies its removal steps down at once, and does not see to it that the others know", func(t *testing.T) {
		c := newCluster(t, 3, voters(1, 2, 3))
		leader := c.elect(1, 1, 2, 3)
		removal := leader.last().GetIndex() + 1
		c.lost = func(m *raftpb.Message) bool { return m.GetCommit() >= removal }
		c.change(remove(1), 1, 2, 3)
		if leader.applied.index < removal || c.leader(1) != 0 {
			t.Errorf("it has applied entry %d, and is %v", leader.applied.index, leader.BasicStatus().RaftState)
		}
		for range patient {
			leader.Tick()
			if out := leader.turn(); len(out) > 0 {
				t.Fatalf("it sends %v", out)
			}
		}
		for _, id := range []uint64{2, 3} {
			if known := c.node(id).BasicStatus().GetCommit(); known >= removal {
				t.Errorf("member %d knows that entry %d is committed", id, known)
			}
		}
	})

	// So nothing on the way filters votes by who votes.
	t.Run("a learner votes when it is asked", func(t *testing.T) {
		c, _ := newPromoted(t)
		c.node(3).expect("voters=(1 2) learners=(3)")
		c.elect(1, 1, 3)
	})

	// So members tell each other what is committed when a vote is refused (commitHints).
	t.Run("nobody is elected while the longest log is that of a member that does not stand", func(t *testing.T) {
		t.Run("as it does not know that it was promoted", func(t *testing.T) {
			c, promotion := newPromoted(t)
			c.lost = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp && m.GetTo() != 3 }
			c.elect(2, 1, 2, 3) // its first entry reaches member 3 alone, and then it is gone
			c.lost = nil
			c.expectStuck(3, 1, 3)
			c.node(3).hear(1, promotion)
			if c.pass(patient, 1, 3); c.leader(1, 3) != 3 {
				t.Errorf("member %d leads after member 3 has heard that its promotion is committed", c.leader(1, 3))
			}
		})
		t.Run("as it knows that it was removed", func(t *testing.T) {
			c := newCluster(t, 4, voters(1, 2, 3, 4))
			removal := c.elect(1, 1, 2, 3, 4).last().GetIndex() + 1
			c.lost = func(m *raftpb.Message) bool { return m.GetCommit() >= removal && m.GetTo() != 4 }
			c.change(remove(4), 1, 2, 3, 4)
			c.keep(4)
			c.restart()
			c.node(4).expect("voters=(1 2 3)")
			c.lost = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp && m.GetTo() != 4 }
			c.elect(1, 1, 2, 3, 4) // as above
			c.lost = nil
			c.expectStuck(4, 2, 3, 4)
			c.node(2).hear(4, removal)
			if c.pass(patient, 2, 3, 4); c.leader(2, 3, 4) != 2 {
				t.Errorf("member %d leads after member 2 has heard that the removal is committed", c.leader(2, 3, 4))
			}
		})
	})
}

// newPromoted returns a cluster after a power cut. Members 1 and 2 vote. Member 3 was promoted, and only member 1 knows that this is
// committed.
func newPromoted(t *testing.T) (c *cluster, promotion uint64) {
	t.Helper()
	c = newCluster(t, 3, &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}})
	promotion = c.elect(1, 1, 2, 3).last().GetIndex() + 1
	c.lost = func(m *raftpb.Message) bool { return m.GetCommit() >= promotion }
	c.change(addVoter(3), 1, 2, 3)
	c.lost = nil
	c.keep(1)
	c.restart()
	c.node(1).expect("voters=(1 2 3)")
	return c, promotion
}

func voters(ids ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: ids} }

func addLearner(id uint64) *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: &id}
}

func addVoter(id uint64) *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id}
}

func remove(id uint64) *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id}
}
