package raftnode_test

import (
	"fmt"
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

// Member 1 repairs its WAL with a snapshot that contradicts its own uncommitted entries. No crash may leave files that the next start refuses.
func TestInterruptedRepairWithSnapshot(t *testing.T) {
	for op := 1; ; op++ {
		s := play(t, `cluster nodes=3 snapshot-entries=5 catch-up-entries=1; tick all n=10
			cut from=1; fill 1 n=40; crash 1; tick 2 3 n=25; fill 2 n=10; tick 2 3 n=30
			rot 1 wal/0000000000000002.log at=3500 n=20; open 1`)
		s.play(t, fmt.Sprintf("crash-at 1 op=%d; heal; tick all n=30", op))
		if n := s.c.nodes[0].raft; n != nil {
			if stats := n.Status().Stats; stats.Repairs != 1 || n.Status().First != 14 {
				t.Fatalf("no repair with a snapshot: %+v", stats)
			}
			return
		}
		if out := s.play(t, "open 1; tick all n=30; status 1"); !strings.Contains(out, "commit 13, applied 13") {
			t.Fatalf("after a crash at operation %d:\n%s", op, out)
		}
	}
}
