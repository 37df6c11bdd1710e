package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The base load resembles a Kubernetes cluster of 5,000 nodes. Small writes stand for node leases and events, large writes for pods.
const (
	smallBytes = 500
	largeBytes = 6000
	smallKeys  = 5000
)

// Names of the figures of the base load.
const (
	smallWriteP99   = "small writes p99"
	largeWriteP99   = "6 KB writes p99"
	readP99         = "reads p99"
	leasesLost      = "leases lost"
	usualLeasesLost = "leases of 10 s lost"
)

// keysUnder numbers the keys under a prefix.
func keysUnder(prefix string) func(int) []byte {
	return func(i int) []byte { return fmt.Appendf(nil, "%s%08d", prefix, i) }
}

var smallKey, largeKey = keysUnder("small/"), keysUnder("large/")

// randomValue returns a value that does not compress.
func randomValue(bytes int) []byte {
	value := make([]byte, bytes)
	rand.Read(value)
	return value
}

// fillBase stores the values of the base load, once for each system.
func (t *turn) fillBase() {
	if !t.s.baseFilled {
		t.writeKeys(largeKey, 0, t.size.isolation.values, randomValue(largeBytes), 0)
		t.s.baseFilled = true
	}
}

// underBaseLoad runs the base load while f runs, and returns its figures.
func (t *turn) underBaseLoad(f func()) sample {
	z, pool := t.size.isolation, t.s.pool(maxConns)
	const stride = 7919 // a prime, which scatters consecutive requests over the keys
	put := func(key func(int) []byte, keys, bytes int) func(context.Context, int) error {
		value := randomValue(bytes)
		return func(ctx context.Context, n int) error {
			return pool[n%len(pool)].Invoke(ctx, putMethod, encode(&pb.PutRequest{Key: key(n * stride % keys), Value: value}), done{})
		}
	}
	get := func(ctx context.Context, n int) error {
		var r ranged
		err := pool[n%len(pool)].Invoke(ctx, rangeMethod, encode(&pb.RangeRequest{Key: largeKey(n * stride % z.values)}), &r)
		if err == nil && r.keys != 1 {
			return errNoKey
		}
		return err
	}

	ctx, stop := context.WithCancel(t.ctx)
	defer stop()
	var loads sync.WaitGroup
	start := func(perSecond int, do func(context.Context, int) error) *tally {
		y := &tally{}
		loads.Go(func() {
			// One second of requests may be in flight. Later ones wait in the client, and their wait counts.
			*y = *t.paced(ctx, perSecond, perSecond, func(ctx context.Context, _, n int) error { return do(ctx, n) })
		})
		return y
	}
	tallies := map[string]*tally{
		smallWriteP99: start(z.smallWrites, put(smallKey, smallKeys, smallBytes)),
		largeWriteP99: start(z.largeWrites, put(largeKey, z.values, largeBytes)),
		readP99:       start(z.reads, get),
	}
	f()
	stop()
	loads.Wait()

	found := sample{}
	for name, y := range tallies {
		found[name] = y.p99WithErrors().Seconds()
		found[errorCount] += float64(y.errors)
		if y.errors > 0 {
			t.h.Logf("    %s on %s: %d requests failed for %q, the last: %v", t.row, t.s.name, y.errors, name, y.lastError)
		}
	}
	return found
}

// p99WithErrors ranks a failed request behind all others, with a latency of at least requestTimeout.
func (y *tally) p99WithErrors() time.Duration { return y.percentileWithErrors(99) }

func (y *tally) percentileWithErrors(percent int) time.Duration {
	slices.Sort(y.latencies)
	if rank := (len(y.latencies) + y.errors) * percent / 100; rank < len(y.latencies) {
		return y.latencies[rank]
	}
	return slices.Max(append(y.latencies, requestTimeout))
}

// shortTTL is the shortest TTL that etcd grants with its default election timeout, in seconds.
const shortTTL = 2

// usualTTL is a common TTL of locks and registrations, in seconds.
const usualTTL = 10

// grantLease grants a lease through one member.
func (t *turn) grantLease(node int, ttl int64) (id clientv3.LeaseID) {
	err := retry(t.ctx, func(ctx context.Context) error {
		response, err := t.s.cluster.Client(node).Grant(ctx, ttl)
		if err == nil {
			id = response.ID
		}
		return err
	})
	if err != nil {
		t.h.Fatalf("grant a lease on %s: %v", t.s.name, err)
	}
	return id
}

// holdLeases keeps one lease alive through each member until the row ends. A lease is lost when etcd's client gives it up: the
// server has reported its expiry, or has confirmed no renewal for a whole TTL.
func (t *turn) holdLeases(ttl int64) (lost func() int64) {
	var count atomic.Int64
	for i := range t.s.cluster.Nodes {
		renewals, err := t.s.cluster.Client(i).KeepAlive(t.ctx, t.grantLease(i, ttl))
		if err != nil {
			t.h.Fatalf("renew a lease on %s: %v", t.s.name, err)
		}
		go func() {
			for range renewals {
			}
			count.Add(1)
		}()
	}
	return count.Load
}
