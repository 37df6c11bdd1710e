package raftnode_test

import "testing"

func TestManualTransferOverridesPriority(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.cfg.LeaderPriority = 1
	s.expectLeader(t, 2, "crash 2; open 2; tick all n=150")
	out := s.play(t, "transfer 2 to=3; tick all n=400")
	if n := s.c.node(3); n.stat.Leader != 3 || n.stat.Term != 4 {
		t.Errorf("n3: %s, want it to lead term 4:\n%s", role(n.stat), out)
	}
}

// Only node 2 can succeed the leader, because node 3 has lost its state. The leader's entries have only just begun to miss node 2.
func TestFullLeaderDoesNotWaitForFollowerToGetStuck(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "cut type=SnapshotChunk; damaged 3; tick all n=10")
	out := s.play(t, "cut type=MsgApp from=1 to=2; put 1 a=1; disk 1 free=19999; tick all n=65")
	if s.c.node(3).stat.Leader == 1 {
		t.Errorf("n1 still leads:\n%s%s", out, s.warnings)
	}
}
