package raftnode

import (
	"io"
	"testing"
	"time"
)

func TestLargeSnapshotHasTimeForStaging(t *testing.T) {
	const size, follower = 30 << 30, 2
	c := snapshotCopy{snapshotSource: snapshotSource{content: io.NewSectionReader(nil, 0, size)}, deadlines: map[uint64]time.Duration{}}
	c.progressed(follower, size-1, 0)
	if !c.needed(snapshotKeep-1) || c.needed(snapshotKeep) {
		t.Errorf("deadline of %v during the transfer, want %v", c.deadlines[follower], snapshotKeep)
	}
	c.progressed(follower, size, 0)
	if !c.needed(30*time.Minute) || c.needed(time.Hour) {
		t.Errorf("deadline of %v after the last chunk, want about half an hour", c.deadlines[follower])
	}
}
