package limits

import (
	"sync"
	"time"
)

const (
	minWindow     = 256 << 10
	initialWindow = 4 << 20
	// A write is late if it takes lateFactor times the base latency, plus lateSlack. Batching alone can triple the latency: a write may just
	// miss a sync on the leader, and another on the followers.
	lateFactor = 3
	lateSlack  = 15 * time.Millisecond
	// The base latency expires if no write has been nearly as fast for baseExpiry plus expiryFactor times that latency.
	baseExpiry   = time.Second
	expiryFactor = 32
)

// writeWindow is delay-based congestion control for bulk writes. The order of the log is fixed, so a small write waits for all bulk
// writes in flight. The window admits only as many as keep the cluster busy: it grows while they are on time, and shrinks when they are late.
//
// When the base latency expires, either the cluster has become slower or there is a standing queue. As in BBR, the queue is then drained
// to measure the base latency again.
type writeWindow struct {
	budget *Budget // its size is the window
	limit  int64

	mu                 sync.Mutex
	base               time.Duration // the latency without queueing
	confirmed, drained time.Time
}

// measure runs a write that has reserved that many bytes of the window, and adjusts the window to its latency.
func (w *writeWindow) measure(bytes int64, propose func() error) error {
	began := time.Now()
	err := propose()
	if latency := time.Since(began); err == nil || latency >= baseExpiry { // a rejection says nothing about the speed of the log
		w.adjust(bytes, began, latency)
	}
	return err
}

func (w *writeWindow) adjust(bytes int64, began time.Time, latency time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := began.Add(latency)
	if w.base == 0 || latency < w.base {
		w.base = latency
	}
	if latency <= 2*w.base {
		w.confirmed = now
	}
	expired := now.Sub(w.confirmed) > baseExpiry+expiryFactor*w.base
	if !expired && (bytes == 0 || began.Before(w.drained)) {
		return
	}
	if expired {
		w.base, w.confirmed = latency, now
	}
	w.budget.resize(func(size, used int64) int64 {
		switch full := size < 2*max(used, bytes); {
		case expired && full:
			w.drained, size = now, size/(2*lateFactor)
		case latency > lateFactor*w.base+lateSlack:
			size -= bytes / 2
		case full:
			size += bytes
		}
		return min(max(size, bytes, minWindow), w.limit) // with the budget's oversized reservation, two writes can overlap
	})
}
