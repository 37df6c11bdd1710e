package raftnode_test

import (
	"strings"
	"testing"
)

// A sync takes 15 ticks on the leader and 12 on the follower. The leader writes the first put only after a seal, and holds back the second
// put until it has finished. The follower is meanwhile idle for longer than one sync. If it sealed, the second put would wait for that too.
func TestSlowFollowerDoesNotSealWhileTheLeaderWrites(t *testing.T) {
	s := elected(t, "nodes=2") // with a third member, the slower leader would hand over
	s.play(t, `
		put 1 before=1; hold-lane 1 wal; tick all n=2
		hold-lane 2 wal; put 1 first=1
		tick all n=12; step-lane 2 wal
		tick all n=2; step-lane 1 wal
		tick all n=12; put 1 second=1
		tick all n=3; step-lane 1 wal`)

	got := s.play(t, "tick all n=12; step-lane 2 wal; tick all n=3; step-lane 1 wal")
	if !strings.Contains(got, "put second: done") {
		t.Errorf("the second put is not acknowledged after one more sync on each member; the nodes reported:\n%s", got)
	}
}
