package raftnode_test

import (
	"strings"
	"testing"
)

// The end of member 3's WAL is zeroed, which only its state file shows. Two interrupted starts have made that file suspect.
func TestSuspectStateShowsThatTheWALIsShort(t *testing.T) {
	s := play(t, `cluster nodes=3 segment-bytes=4096 snapshot-entries=5 catch-up-entries=5; tick all n=10
		crash 2; fill 1 n=40; put 1 x=1; tick 1 3 n=20; crash 1; stop 3; crash 3`)
	last := ""
	for name := range strings.FieldsSeq(s.play(t, "files 3 wal")) {
		if strings.HasPrefix(name, "wal/0") && strings.HasSuffix(name, ".log") {
			last = name
		}
	}
	s.c.node(3).fs.Rot(last, 1024, 3072, func(p []byte) { clear(p) })
	s.play(t, `crash-at 3 kind=remove name=state/0000000000000001/opening; open 3
		crash-at 3 kind=remove name=state/0000000000000001/reopening; open 3`)
	if out := s.play(t, "open 3; open 2; tick 2 3 n=100"); !strings.Contains(out, "the WAL has lost entries") {
		t.Fatalf("the member did not report the loss:\n%s", out)
	}
	if out := s.play(t, "crash 3; open 3; tick 2 3 n=100"); strings.Contains(out, "leads") {
		t.Fatalf("the member took part in an election before its WAL was repaired:\n%s", out)
	}
	if out := s.play(t, "open 1; tick all n=100; get 3 x"); !strings.Contains(out, `get x: "1"`) {
		t.Fatalf("the write is missing after the repair:\n%s", out)
	}
}
