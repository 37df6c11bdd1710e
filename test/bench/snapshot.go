package main

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Names of figures of snapshots.
const (
	saveTime = "saved after"
	savedP99 = "p99 during the snapshot"
)

// savedValue is the size of the values in a store of 1 GiB.
const savedValue = 1 << 10

// snapshotRow: each system's own tool saves a snapshot of a large store, while puts go on at a fixed rate.
func snapshotRow(t *turn) sample {
	t.s.resize(savedValue)
	t.s.fill(t.ctx, t.h, t.size.large)
	t.wait(t.size.settle)
	tool := cluster.Quorumctl
	if t.s.name == etcd {
		tool = cluster.Etcdctl
	}
	pool := t.s.pool(maxConns)
	busy, over := context.WithTimeout(t.ctx, t.size.timeout)
	defer over()
	var took time.Duration
	var failed error
	path, file := tool(t.h), filepath.Join(t.h.TempDir(), "snapshot.db")
	var saving sync.WaitGroup
	begin := time.Now()
	saving.Go(func() {
		defer over() // which ends the measurement
		args := []string{"--endpoints=" + t.s.cluster.Nodes[t.s.cluster.Followers()[0]].ClientAddr, "snapshot", "save", file}
		if r := cluster.Run(t.h, path, args, t.size.timeout); r.Code != 0 || r.TimedOut {
			failed = fmt.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		took = time.Since(begin)
		pause(busy, t.size.duration/4-took) // enough puts for a percentile
	})
	y := t.paced(busy, t.size.compactedPuts, compactionWriters, func(ctx context.Context, worker, n int) error {
		return pool[worker%len(pool)].Invoke(ctx, putMethod, t.s.put(t.s.key(n%t.s.keys)), done{})
	})
	saving.Wait()
	if failed != nil {
		t.h.Fatalf("save a snapshot of %s: %v", t.s.name, failed)
	}
	return sample{saveTime: took.Seconds(), savedP99: y.sample(t, time.Since(begin), 0, 0)[p99]}
}
