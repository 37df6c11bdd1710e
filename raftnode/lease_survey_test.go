package raftnode_test

import (
	"strings"
	"testing"
)

// A new leader's survey needs a follower that always applies a few entries late. Expiry waits for that backlog only once.
func TestLeaseExpiresBesideLateFollower(t *testing.T) {
	s := play(t, `cluster nodes=3; tick all n=10; grant 1 1 ttl=2; attach 1 1 lock; tick all n=3
		hold-lane 3 apply; crash 1; tick 2 3 n=13`)
	s.play(t, strings.Repeat("fill 2; tick all;", 6))
	s.play(t, strings.Repeat("fill 2; step-lane 3 apply; tick all;", 60))
	if out := s.play(t, "get 2 lock"); !strings.Contains(out, "get lock: none") {
		t.Errorf("the key of a lease of 2 s exists after 6 s: %s", out)
	}
}
