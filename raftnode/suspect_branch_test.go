package raftnode_test

import (
	"strings"
	"testing"
)

// Members 1 and 3 share entries that were never committed. Member 1 installs a snapshot of a later term during a WAL repair, and crashes.
// While that state is suspect, it restores the discarded entries from 3. The state's index must not commit them.
func TestSuspectStateDoesNotCommitDiscardedEntries(t *testing.T) {
	s := play(t, `cluster nodes=5 snapshot-entries=5 catch-up-entries=5 segment-bytes=4096; tick all n=10
		add-user 1 u; fill 1 n=68; tick all n=5
		cut from=1 to=2; cut from=1 to=4; cut from=1 to=5; put 1 ghost=1; fill 1 n=58; cut to=3; cut from=3; fill 1 n=1; crash 1
		tick 2 4 5 n=25; transfer 2 to=5; fill 5 n=20; tick 2 4 5 n=30
		rot 1 wal/0000000000000005.log at=3000 n=20; heal; cut from=5 to=3
		hold type=SnapshotChunk; open 1; cut type=LogFetch; release; crash 1; crash 2; crash 4; crash 5; heal
		crash-at 1 kind=remove name=state/0000000000000002/opening; open 1
		crash-at 1 kind=remove name=state/0000000000000002/reopening; open 1`)
	out := s.play(t, "cut type=SnapshotFetch; open 1; tick 1 3 n=300; look 3 ghost; status 1 3")
	if !strings.Contains(s.play(t, "warnings"), "trying the suspect state file again") {
		t.Fatalf("the suspect file was not tried:\n%s", out)
	}
	if strings.Contains(out, `"1"`) {
		t.Errorf("member 3 serves a write that was never committed:\n%s", out)
	}
	out = s.play(t, "heal; open 2; open 4; open 5; tick all n=100; status all")
	if strings.Contains(out, "FAILED") || strings.Contains(out, "not ready") {
		t.Errorf("not all members have recovered:\n%s", out)
	}
}
