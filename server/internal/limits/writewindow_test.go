package limits

import (
	"testing"
	"time"
)

// On a saturated disk, even the base latency includes other members' writes. The window must allow for batching, and no further queue.
func TestWindowShrinksBeyondTheDelayOfBatching(t *testing.T) {
	const base, bytes = 100 * time.Millisecond, 500_000
	for latency, shrinks := range map[time.Duration]bool{3 * base: false, 4 * base: true} {
		q, began := NewWriteQueue(1<<30, neverBehind), time.Now()
		q.window.adjust(0, began, base)
		q.window.adjust(bytes, began, latency)
		if size := q.proposing.size; size < initialWindow != shrinks {
			t.Errorf("a write of %v has changed the window from %d to %d bytes", latency, initialWindow, size)
		}
	}
}
