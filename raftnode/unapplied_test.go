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
