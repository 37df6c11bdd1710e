package availability

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// saturate overwrites keys as fast as the cluster allows, and compacts the history so that it stays within the quota.
func saturate(s *system) {
	const writers, valueBytes, compactionInterval = 256, 1024, 5 * time.Second
	ctx, cancel := context.WithDeadline(s.t.Context(), s.end)
	defer cancel()
	client := s.Cluster.Client()
	var running sync.WaitGroup
	var puts atomic.Int64
	var full atomic.Bool
	for i := range writers {
		running.Go(func() {
			for key := fmt.Sprint("saturate/", i); ctx.Err() == nil; {
				if _, err := client.Put(ctx, key, randomValue(valueBytes)); err == nil {
					puts.Add(1)
				} else if errors.Is(err, rpctypes.ErrNoSpace) {
					full.Store(true)
					cancel()
				}
			}
		})
	}
	for testbed.Sleep(ctx, compactionInterval) == nil {
		client.Compact(ctx, s.load.watchedRevision()) // the next compaction makes up for a failure
	}
	running.Wait()
	if full.Load() {
		s.t.Fatal("the saturating writes exceeded the quota")
	}
	fmt.Printf("%s: %.0f puts a second\n", s.t.Name(), float64(puts.Load())/time.Since(s.begin).Seconds())
}
