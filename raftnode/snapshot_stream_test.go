package raftnode

import (
	"testing"
	"time"
)

func TestLargeSnapshotHasTimeForStaging(t *testing.T) {
	const size = 30 << 30
	st := snapshotStream{size: size}
	st.progressed(size-1, 0)
	if got := st.timeout(); got != chunkTimeout {
		t.Errorf("timeout of %v during the transfer, want %v", got, chunkTimeout)
	}
	st.progressed(size, 0)
	if got := st.timeout(); got <= 30*time.Minute || got > time.Hour {
		t.Errorf("timeout of %v after the last chunk, want about half an hour", got)
	}
}
