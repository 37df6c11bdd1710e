package raftnode_test

import (
	"fmt"
	"testing"
)

// Raft checks a leader's quorum once per election timeout. The phase of that check must not delay the redirection.
func TestIsolatedLeaderRedirectsAfterTwoTimeouts(t *testing.T) {
	for phase := 1; phase <= 10; phase++ {
		s := elected(t, "nodes=3")
		s.play(t, fmt.Sprintf("tick all n=%d; cut from=1; cut to=1; tick all n=17", phase))
		early := s.c.node(1).raft.Status().Redirects
		s.play(t, "tick all n=4")
		if late := s.c.node(1).raft.Status().Redirects; early || !late {
			t.Errorf("phase %d: redirects=%t after 1.7 election timeouts and %t after 2.1, want false and true", phase, early, late)
		}
	}
}
