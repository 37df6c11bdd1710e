package server

import (
	"context"
	"runtime"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestFinishedCallsHoldNoMemory makes many short calls through a leader and its followers, and measures the heap as soon as they have ended.
func TestFinishedCallsHoldNoMemory(t *testing.T) {
	const callers, each = 12, 100
	const allowedBytes = 4 << 20 // for the Raft log, and for buffers that have grown
	var clients []*clientv3.Client
	for _, r := range runAll(t, founders(t, 3)) {
		clients = append(clients, r.client(t))
	}
	lease, err := clients[0].Grant(testContext(t), 600)
	noErrors(t, err)
	for name, call := range map[string]func(context.Context, *clientv3.Client) error{
		"keep-alive":   func(ctx context.Context, c *clientv3.Client) error { return errorOf(c.KeepAliveOnce(ctx, lease.ID)) },
		"time to live": func(ctx context.Context, c *clientv3.Client) error { return errorOf(c.TimeToLive(ctx, lease.ID)) },
		"read":         func(ctx context.Context, c *clientv3.Client) error { return errorOf(c.Get(ctx, "k")) },
		"write":        func(ctx context.Context, c *clientv3.Client) error { return errorOf(c.Delete(ctx, "k")) },
		"watch": func(ctx context.Context, c *clientv3.Client) error {
			w := clientv3.NewWatcher(c)
			defer w.Close()
			created := <-w.Watch(ctx, "k", clientv3.WithCreatedNotify())
			return created.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			load := func(count int) {
				calls, ctx := errgroup.WithContext(testContext(t))
				for i := range callers {
					calls.Go(func() (err error) {
						for n := 0; n < count && err == nil; n++ {
							err = call(ctx, clients[i%len(clients)])
						}
						return err
					})
				}
				noErrors(t, calls.Wait())
			}
			load(10)
			before := liveHeap()
			load(each)
			if grown := liveHeap() - before; grown > allowedBytes {
				t.Errorf("%d finished calls hold %d bytes", callers*each, grown)
			}
		})
	}
}
