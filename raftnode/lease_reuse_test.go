package raftnode_test

import (
	"strings"
	"testing"
)

// The expiry of a lease must not end a later lease with the same ID, whose grant the leader has not applied yet.
func TestExpirySparesReusedLeaseID(t *testing.T) {
	const reuse = "revoke 2 1; grant 2 1 ttl=600; attach 2 1 lock;"
	for name, commands := range map[string]string{
		"slow apply":  "hold-lane 1 apply;" + reuse + "tick all n=4; release-lane 1 apply",
		"slow sync":   "hold-lane 1 wal; put 1 a=1;" + reuse + "tick all n=4; release-lane 1 wal",
		"uncommitted": "hold type=MsgAppResp;" + reuse + "tick all n=3; release",
		"same turn":   "pause 1;" + reuse + "clock 1 n=2; resume 1",
	} {
		t.Run(name, func(t *testing.T) {
			s := play(t, "cluster nodes=3; tick all n=10; grant 1 1 ttl=2; tick all n=18")
			if out := s.play(t, commands+"; tick all n=5; get 2 lock"); strings.Contains(out, "get lock: none") {
				t.Errorf("a lease of 600 s has ended within a second:\n%s", out)
			}
		})
	}
}
