package raftnode_test

import "testing"

// Node 3 stores no entries from any leader, so it must redirect its clients throughout a change of the leader.
func TestImpairmentOutlastsItsLeader(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, "cut to=3 type=MsgApp; put 1 a=1; tick all n=30")
	for _, step := range []string{"", "cut from=2 to=3 type=MsgHeartbeat; transfer 1 to=2; tick all", "heal; cut to=3 type=MsgApp; tick all n=2"} {
		if s.play(t, step); !s.c.node(3).raft.Status().Redirects {
			t.Fatalf("node 3 accepts clients after %q", step)
		}
	}
}

// The members reach each other, but elect nobody. Their clients have no better member to go to.
func TestNoRedirectsWhileNobodyLeads(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "cut type=MsgHeartbeat; cut type=MsgApp; cut type=MsgPreVote; tick all n=60")
	for _, n := range s.c.up() {
		if status := n.raft.Status(); !status.Impaired || status.Redirects {
			t.Errorf("node %d: impaired=%t redirects=%t, want true and false", n.id, status.Impaired, status.Redirects)
		}
	}
}
