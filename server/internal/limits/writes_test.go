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
			q := NewWriteQueue(memory)
			var queued, rejected, applied atomic.Int64
			var wg sync.WaitGroup
			const writes = 150
			for range writes {
				wg.Go(func() {
					err := q.Do(t.Context(), size, func() error {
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
		q, full := NewWriteQueue(1<<30), func() error { return raftnode.ErrTooManyRequests }
		ctx, cancel := context.WithTimeout(t.Context(), 2*retryTimeout)
		defer cancel()
		if err := q.Do(ctx, 1, full); err != context.DeadlineExceeded {
			t.Errorf("with a deadline: %v", err)
		}
		if err := q.Do(t.Context(), 1, full); err != raftnode.ErrTooManyRequests {
			t.Errorf("without a deadline: %v", err)
		}
		for _, size := range []int{1, 1 << 20} {
			attempts := 0
			err := q.Do(t.Context(), size, func() error { attempts++; return raftnode.ErrTimeout })
			if err != raftnode.ErrTimeout || attempts != 1 {
				t.Errorf("a write that may have taken effect was proposed %d times: %v", attempts, err)
			}
		}
	})
}
