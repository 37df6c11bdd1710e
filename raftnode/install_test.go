package raftnode_test

import (
	"strings"
	"testing"
)

// Installing a snapshot closes the state file, which a flush that has begun still needs.
func TestSnapshotIsInstalledOnlyAfterTheCurrentFlush(t *testing.T) {
	s := elected(t, "nodes=3 snapshot-entries=20 catch-up-entries=5 segment-bytes=8192 flush-ticks=1")
	follower := s.c.node(3)
	s.play(t, "hold-lane 3 flush; put 1 early=1; tick all n=3")
	if len(follower.lanes["flush"].jobs) == 0 {
		t.Fatal("the follower has not begun a flush")
	}
	s.play(t, "cut to=3; tick 1 2 n=10; fill 1 n=40; put 1 late=1; tick 1 2 n=2; heal; tick all n=5")
	const installed = `look late: "1"`
	if got := s.play(t, "look 3 late"); strings.Contains(got, installed) {
		t.Fatalf("the follower installed the snapshot during its flush:\n%s", got)
	}
	if got := s.play(t, "release-lane 3 flush; look 3 late"); !strings.Contains(got, installed) {
		t.Errorf("the follower has not installed the snapshot after its flush:\n%s", got)
	}
}
