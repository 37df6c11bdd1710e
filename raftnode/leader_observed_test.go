package raftnode_test

import (
	"strings"
	"testing"
)

// A follower forgets its leader, applies a membership change and hears the leader again, all before its next turn. raft then reports no change.
func TestLeaderReturnsAroundAMembershipChange(t *testing.T) {
	s := play(t, `cluster nodes=3; tick all n=10; add-user 1 u
		hold-lane 2 apply; add-member 1 4 aim=learner; tick all n=2
		pause 2; release-lane 2 apply; tick 1; gone node=1 for=2; resume 2; tick all n=100`)
	out := s.play(t, "put 2 a=1; get 2 a; tick all n=100; status all")
	if !strings.Contains(out, "put a: done") {
		t.Fatal(out)
	}
}
