package raftnode_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestNoWriteIsAcknowledgedFromDeletedFiles(t *testing.T) {
	for _, deleted := range []string{"wal", "hardstate"} { // the WAL can be on another volume
		t.Run(deleted, func(t *testing.T) {
			s := elected(t, "nodes=3")
			s.play(t, fmt.Sprintf("put 1 a=1; remove 1 %s", deleted))
			s.expectWriteWithin(t, 2, 10)

			s.play(t, fmt.Sprintf("remove 2 %s", deleted))
			if out := s.play(t, "put 3 b=1; tick all n=200"); strings.Contains(out, "put b: done") {
				t.Errorf("one of three members can store a write, and it was acknowledged:\n%s", out)
			}
			if out := s.play(t, "look 1 a"); len(s.c.up()) != 3 || !strings.Contains(out, "1") || strings.Contains(s.warnings.String(), "full") {
				t.Errorf("the members must keep their data available, and must not blame the disk space:\n%s%s", out, s.warnings)
			}
		})
	}
}
