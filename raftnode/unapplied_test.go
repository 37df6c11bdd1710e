package raftnode_test

import (
	"testing"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// A login checks the password against the published view. A node that replays its log has none, and would reject a correct password.
func TestAuthReadWaitsForReplay(t *testing.T) {
	c := electedCluster(t, raftnode.Config{})
	n := c.node(3)
	n.held["flush"] = true
	c.node(1).fill(5, 1)
	n.crash(false)
	n.held["apply"] = true
	n.open()
	c.tick(3, c.nodes...)
	if n.stat.Ready || n.stat.Leader != 1 {
		t.Fatalf("the node must follow the leader while it replays its log: %+v", n.stat)
	}
	served := false
	n.guard(func() {
		n.raft.ReadIndex(&raftnode.Read{AuthOnly: true, Done: func(_ *apply.View, err error) {
			if served = true; err != nil || n.view == nil {
				t.Errorf("the read ended with error %v; a view is published: %t", err, n.view != nil)
			}
		}})
	})
	c.tick(3, c.nodes...)
	n.held["apply"] = false
	c.settle()
	if !served {
		t.Error("the read was not served after the replay")
	}
}

// A former leader knows the new commit index before its WAL has the new entries. The replaced entries say nothing about users.
func TestAuthReadIgnoresReplacedEntries(t *testing.T) {
	c := play(t, `cluster nodes=3; tick all n=10; add-user 1 old
		cut from=1; cut to=1; put 1 a=1; put 1 b=1; put 1 c=1; cancel 1 a; cancel 1 b; cancel 1 c
		tick 2 3 n=13; add-user 2 new; hold-lane 1 wal; heal; tick 2`).c
	n, want := c.node(1), c.node(2).view.Index
	var got *apply.View
	n.guard(func() {
		n.raft.ReadIndex(&raftnode.Read{AuthOnly: true, Done: func(v *apply.View, _ error) { got = v }})
	})
	c.settle()
	n.held["wal"] = false
	c.settle()
	if got == nil {
		t.Fatal("the read was not served")
	}
	if got.Index < want {
		t.Errorf("the read saw the users of index %d, but a user was added at index %d", got.Index, want)
	}
}
