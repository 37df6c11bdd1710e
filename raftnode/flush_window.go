package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A commit hands all its pages to the disk at once, and the next WAL write waits behind them. Commits are therefore sized to take
// commitTarget. The time of commitSyncs of the fastest recent WAL writes comes on top, because a smaller commit has no fewer syncs.
const (
	commitTarget = 50 * time.Millisecond
	commitSyncs  = 8
	syncPeriod   = 10 * time.Second
)

// flushWindow is how many bytes a commit should write. Like a congestion window, it grows only as far as it is used.
type flushWindow int

func (w flushWindow) bytes(memory int64) int { return max(int(w), int(minFlushBudget.of(memory)), 1) }

// adjust takes the size and the duration of a commit. The window grows to at most growth times that size.
func (w *flushWindow) adjust(bytes int, took, target time.Duration, growth float64) {
	fits := flushWindow(float64(bytes) * min(growth, float64(target)/float64(max(took, 1))))
	if took > target {
		*w = min(*w, fits)
	} else {
		*w = max(*w, fits)
	}
}

// adjustWindows takes the content and the duration of a commit.
func (s *stateStore) adjustWindows(b apply.Backlog, took time.Duration) {
	target := commitTarget + commitSyncs*s.fastestSync.Get()
	s.window.adjust(b.Bytes+b.RewrittenBytes, took, target, 2)
	s.removalWindow.adjust(b.RewrittenBytes, took, target, 1.125) // slowly, because a disk allows short bursts above its limit
	s.flushedOps = b.Ops
}
