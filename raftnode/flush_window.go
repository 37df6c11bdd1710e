package raftnode

import "time"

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

// commitTime returns how long a commit should take.
func (s *stateStore) commitTime() time.Duration {
	return commitTarget + commitSyncs*s.fastestSync.Get()
}

// adjustWindows takes the content and the duration of a commit.
func (s *stateStore) adjustWindows(f *flush) {
	target := s.commitTime()
	removal := f.sealed.Removal
	s.window.adjust(f.content.Bytes+removal.DirtyBytes, f.took, target, 2)
	used := removal.DirtyBytes
	if f.removal.unfinished { // the next leaf did not fit, so the window must be able to grow by a leaf
		used = max(used, min(2*used, s.removalWindow.bytes(s.cfg.Memory)))
	}
	s.removalWindow.adjust(used, f.took, target, 1.125) // slowly, because a disk allows short bursts above its limit
	if f.sealed.ShortOfSpace {
		s.removalWindow = 0
	}
	s.flushedOps = f.content.Ops + f.content.Postponed - f.backlog.Postponed
}
