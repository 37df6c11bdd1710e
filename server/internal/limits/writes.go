package limits

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/timing"
)

const (
	// The writes in a WriteQueue take at most half of the node's queue of proposals, which leaves the rest to small writes and to the
	// writes that other members forward.
	maxWriteBytes = 32 << 20
	writeShare    = 16
	// Each operation of a transaction adds operationBytes to its cost. A bulk write costs more than SmallBytes.
	operationBytes = 1 << 10
	// A bulk write waits at most maxFlushWait for a flush, which may hang, and at most its remaining time divided by flushWaitShare.
	maxFlushWait   = time.Second
	flushWaitShare = 4

	// The pause before a write is proposed again doubles from firstRetryDelay to maxRetryDelay.
	firstRetryDelay = 5 * time.Millisecond
	maxRetryDelay   = 500 * time.Millisecond
	// retryTimeout ends the retries of a call without a deadline.
	retryTimeout = 30 * time.Second
)

// WriteQueue makes writes wait for the node's queue of proposals, which rejects at once what does not fit. The node's request timeout
// starts only when a write enters that queue, so a burst that takes a slow disk longer than the timeout still succeeds.
type WriteQueue struct {
	proposing   *Budget
	window      writeWindow
	flushBehind func() bool
}

// NewWriteQueue returns an empty queue for a node that was configured with that many bytes of memory. Bulk writes wait while
// flushBehind returns true.
func NewWriteQueue(memory int64, flushBehind func() bool) *WriteQueue {
	limit := min(maxWriteBytes, memory/writeShare)
	b := newBudget("writes", min(initialWindow, limit), writeShare, new(Callers), prometheus.NewRegistry())
	b.Available = func(int64) int64 { return math.MaxInt64 / 2 } // the writes are in memory already
	return &WriteQueue{b, writeWindow{budget: b, limit: limit}, flushBehind}
}

// Do calls propose when it is the turn of a write of that size, and again for as long as the node or the leader rejects the write with
// [raftnode.ErrTooManyRequests], which guarantees that it has had no effect. A small write takes a turn only after such a rejection.
func (q *WriteQueue) Do(ctx context.Context, bytes, operations int, propose func() error) error {
	cost := bytes + min(operations*operationBytes, minWindow)
	if cost <= SmallBytes {
		if err := q.window.measure(0, propose); !errors.Is(err, raftnode.ErrTooManyRequests) {
			return err
		}
	}
	r := &Reservation{budget: q.proposing, bytes: max(int64(cost), goroutineBytes)}
	if bytes <= SmallBytes {
		r.holds = RequestCopies * int64(bytes) // the request budget accounts for a large write
	}
	began := time.Now()
	err := q.proposing.acquire(ctx, r, true)
	defer r.Release()
	deadline, hasDeadline := ctx.Deadline()
	wait := maxFlushWait
	if hasDeadline {
		wait = min(wait, time.Until(deadline)/flushWaitShare)
	}
	for admitted := time.Now(); err == nil && q.flushBehind() && time.Since(admitted) < wait; {
		err = Backoff(ctx, firstRetryDelay)
	}
	timing.Of(ctx).Waited(timing.Queue, began)
	if err != nil {
		return cmp.Or(ctx.Err(), raftnode.ErrTooManyRequests)
	}
	began = time.Now()
	for delay := firstRetryDelay; ; delay = min(2*delay, maxRetryDelay) {
		err := q.window.measure(r.bytes, propose)
		if !errors.Is(err, raftnode.ErrTooManyRequests) || !hasDeadline && time.Since(began) > retryTimeout {
			return err
		}
		paused := time.Now()
		err = Backoff(ctx, delay)
		timing.Of(ctx).Waited(timing.Queue, paused)
		if err != nil {
			return err
		}
	}
}

// Backoff sleeps for between half and all of a delay, so that calls which were refused together do not return together. It fails when
// ctx ends.
func Backoff(ctx context.Context, delay time.Duration) error {
	select {
	case <-time.After(delay/2 + rand.N(delay/2)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
