package raftnode_test

import (
	"strings"
	"testing"
)

// Members 1 and 3 share entries that were never committed. Member 1 gets a snapshot from 2, and must not continue it with the entries of 3.
func TestRepairDoesNotContinueSnapshotWithDiscardedEntries(t *testing.T) {
	s := play(t, `cluster nodes=5 snapshot-entries=5 catch-up-entries=1; tick all n=10
		cut from=1 to=2; cut from=1 to=4; cut from=1 to=5; fill 1 n=40; crash 1; cut to=3; cut from=3
		tick 2 4 5 n=25; transfer 2 to=5; fill 5 n=10; tick 2 4 5 n=30
		rot 1 wal/0000000000000002.log at=3500 n=20; heal; cut from=5 to=3`)
	out := s.play(t, "open 1; tick all n=30; status 1")
	if !strings.Contains(out, "n1: follows n5 in term 4, commit 14, applied 14") {
		t.Fatal(out)
	}
}
