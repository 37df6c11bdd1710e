package limits

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// A burst of writes passes a node that holds only a few of them. Large ones never overflow its queue.
func TestBurstOfWritesWaits(t *testing.T) {
	const memory, nodeQueue = 64 << 20, 8 << 20
	for _, size := range []int{SmallBytes, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			q := NewWriteQueue(memory, neverBehind)
			var queued, rejected, applied atomic.Int64
			var wg sync.WaitGroup
			const writes = 150
			for range writes {
				wg.Go(func() {
					err := q.Do(t.Context(), size, 0, func() error {
						defer queued.Add(-int64(size))
						if queued.Add(int64(size)) > nodeQueue {
							rejected.Add(1)
							return raftnode.ErrTooManyRequests
						}
						time.Sleep(5 * time.Second)
						applied.Add(1)
						return nil
					})
					if err != nil {
						t.Errorf("a write of %d bytes: %v", size, err)
					}
				})
			}
			wg.Wait()
			if applied.Load() != writes || (rejected.Load() > 0) != (size <= SmallBytes) || q.proposing.Reserved() != 0 {
				t.Errorf("writes of %d bytes: %d applied, %d rejections, %d bytes left", size, applied.Load(), rejected.Load(), q.proposing.Reserved())
			}
		})
	}
}

func TestRetriesOfAWriteEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, full := NewWriteQueue(1<<30, neverBehind), func() error { return raftnode.ErrTooManyRequests }
		ctx, cancel := context.WithTimeout(t.Context(), 2*retryTimeout)
		defer cancel()
		if err := q.Do(ctx, 1, 0, full); err != context.DeadlineExceeded {
			t.Errorf("with a deadline: %v", err)
		}
		if err := q.Do(t.Context(), 1, 0, full); err != raftnode.ErrTooManyRequests {
			t.Errorf("without a deadline: %v", err)
		}
		for _, size := range []int{1, 1 << 20} {
			attempts := 0
			err := q.Do(t.Context(), size, 0, func() error { attempts++; return raftnode.ErrTimeout })
			if err != raftnode.ErrTimeout || attempts != 1 {
				t.Errorf("a write that may have taken effect was proposed %d times: %v", attempts, err)
			}
		}
	})
}

// The log is modeled as a FIFO queue that serves a bulk write in 10 ms, followed by a fixed delay.
func TestBulkWritesKeepTheLogBusyAndShort(t *testing.T) {
	const writers, service, length = 200, 10 * time.Millisecond, 20 * time.Second
	for _, delay := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			q, began := NewWriteQueue(1<<30, neverBehind), time.Now()
			log := make(chan struct{}, 1)
			write := func(operations int, work time.Duration) {
				_ = q.Do(t.Context(), 256*operations, operations, func() error {
					log <- struct{}{}
					time.Sleep(work)
					<-log
					time.Sleep(delay)
					return nil
				})
			}
			var bulk atomic.Int64
			var wg sync.WaitGroup
			for range writers {
				wg.Go(func() {
					for write(128, service); time.Since(began) < length; write(128, service) {
						bulk.Add(1)
					}
				})
			}
			var slowest time.Duration
			for sent := began; sent.Sub(began) < length; sent = time.Now() {
				write(1, 0)
				slowest = max(slowest, time.Since(sent))
			}
			wg.Wait()
			if most := int64(length / service); bulk.Load() < most*9/10 || slowest > writers*service/2 {
				t.Errorf("delay %v: %d of %d possible bulk writes, and a small write took %v", delay, bulk.Load(), most, slowest)
			}
		})
	}
}

// A disk that is always slow is not congested, so bulk writes meet a deadline that is just above its latency.
func TestBulkWritesDoNotWaitOnASlowDisk(t *testing.T) {
	for _, latency := range []time.Duration{50 * time.Millisecond, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			q := NewWriteQueue(1<<30, neverBehind)
			var wg sync.WaitGroup
			for range 8 {
				wg.Go(func() {
					for i := range 100 {
						ctx, cancel := context.WithTimeout(t.Context(), latency+time.Millisecond)
						err := q.Do(ctx, 500_000, 1, func() error { time.Sleep(latency); return ctx.Err() })
						if cancel(); err != nil {
							t.Errorf("write %d on a disk that takes %v: %v", i, latency, err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

func neverBehind() bool { return false }

func TestOnlyBulkWritesWaitForAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewWriteQueue(1<<30, func() bool { return true })
		for _, c := range []struct {
			size          int
			timeout, want time.Duration
		}{{SmallBytes, time.Minute, 0}, {1 << 20, time.Minute, maxFlushWait}, {1 << 20, 400 * time.Millisecond, 100 * time.Millisecond}} {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			began := time.Now()
			err := q.Do(ctx, c.size, 0, ctx.Err)
			cancel()
			if waited := time.Since(began); err != nil || waited < c.want || waited > 2*c.want {
				t.Errorf("%+v: waited %v for a flush that hangs: %v", c, waited, err)
			}
		}
	})
}
