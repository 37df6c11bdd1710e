package raftnode_test

import (
	"strings"
	"testing"
)

// Entry 3 of term 2 is committed only in term 4, as in figure 8 of the Raft paper. Member 5 has it on disk and gets a snapshot that ends
// with it, while a write of term 3 that replaces the entry still waits for the WAL.
func TestRebuildWhileTheSnapshotsEntryIsReplaced(t *testing.T) {
	s := play(t, `cluster nodes=5; tick all n=10
		cut from=1 to=2; cut from=1 to=3; cut from=1 to=4; put 1 a=1; crash 1
		cut type=MsgApp to=3; cut type=MsgApp to=4; hold-lane 5 wal
		gone node=1 for=2; gone node=1 for=3; gone node=1 for=4; tick 2
		crash 2; heal; open 2; open 1
		hold type=MsgVoteResp; tick 1 n=22; hold-lane 1 wal; release
		damaged 5; tick all; step-lane 5 wal; crash 5`)
	if out := s.play(t, "open 5"); strings.Contains(out, "does not open") {
		t.Fatal(out)
	}
	if out := s.play(t, "release-lane 1 wal; release-lane 5 wal; tick all n=40; get 5 a"); !strings.Contains(out, "at revision 2") {
		t.Fatal(out)
	}
}
