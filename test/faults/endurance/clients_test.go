package endurance

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	storedKeys     = 2000
	requestTimeout = 30 * time.Second
)

// activity is something that clients do at a fixed rate. n counts its calls.
type activity struct {
	name  string
	every time.Duration
	do    func(ctx context.Context, c *clientv3.Client, n int) error

	calls
}

// activities keep the amount of live data constant, and never reuse the name of a deleted key, a lease or a connection.
func activities(writes *ledger, user *tls.Config, root *clientv3.Client) []*activity {
	return []*activity{
		{name: "overwrite", every: 25 * time.Millisecond, do: writes.overwrite},
		{name: "mixed sizes", every: time.Second, do: writes.mixedSizes},
		{name: "create and delete", every: 100 * time.Millisecond, do: createAndDelete},
		{name: "expiring lease", every: 500 * time.Millisecond, do: expiringLease},
		{name: "list", every: 5 * time.Second, do: list},
		{name: "short-lived client", every: 500 * time.Millisecond, do: func(ctx context.Context, c *clientv3.Client, n int) error {
			return shortLivedClient(ctx, user, c.Endpoints(), n)
		}},
		{name: "compaction", every: time.Minute, do: func(ctx context.Context, _ *clientv3.Client, _ int) error { return compact(ctx, root) }},
	}
}

// start repeats the activity until ctx ends.
func (a *activity) start(ctx context.Context, running *sync.WaitGroup, c *clientv3.Client) {
	running.Go(func() {
		ticks := time.NewTicker(a.every)
		defer ticks.Stop()
		for n := 0; ; n++ {
			select {
			case <-ctx.Done():
				return
			case <-ticks.C:
			}
			began := time.Now()
			call, cancel := context.WithTimeout(ctx, requestTimeout)
			if err := a.do(call, c, n); err == nil {
				a.succeeded++
			} else if ctx.Err() == nil {
				a.failures = append(a.failures, failure{period{began, time.Now()}, err})
			}
			cancel()
		}
	})
}

func (l *ledger) overwrite(ctx context.Context, c *clientv3.Client, n int) error {
	var value strings.Builder
	for random := rand.New(rand.NewPCG(uint64(n), 0)); value.Len() < 4000; {
		fmt.Fprintf(&value, `"field":"%x",`, random.Uint64())
	}
	return l.put(ctx, c, fmt.Sprint("stored/", n%storedKeys), value.String())
}

// mixedSizes writes values from empty to 512 KiB. Each key keeps its size.
func (l *ledger) mixedSizes(ctx context.Context, c *clientv3.Client, n int) error {
	key := n % 30
	size := skew.ValueSize(rand.New(rand.NewPCG(uint64(key), 0)), 512<<10)
	return l.put(ctx, c, fmt.Sprint("stored/mixed/", key), string(skew.Bytes(size, n, key%2 == 0)))
}

// probe gives up early, so that the ledger shows how long the cluster was unavailable, and not how long one call was stuck.
func (l *ledger) probe(ctx context.Context, c *clientv3.Client, n int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return l.put(ctx, c, "stored/probe", fmt.Sprint(n))
}

func createAndDelete(ctx context.Context, c *clientv3.Client, n int) error {
	key := fmt.Sprintf("queue/%09d", n)
	_, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpDelete("queue/", clientv3.WithRange(key)), clientv3.OpPut(key, "item")).Commit()
	return err
}

func expiringLease(ctx context.Context, c *clientv3.Client, n int) error {
	lease, err := c.Grant(ctx, 10)
	if err == nil {
		_, err = c.Put(ctx, fmt.Sprint("leased/", n), "value", clientv3.WithLease(lease.ID))
	}
	return err
}

func list(ctx context.Context, c *clientv3.Client, _ int) error {
	_, err := c.Get(ctx, "stored/", clientv3.WithPrefix())
	return err
}

// shortLivedClient connects, watches and takes a lock, and disconnects without releasing any of them.
func shortLivedClient(ctx context.Context, user *tls.Config, endpoints []string, n int) error {
	visitor, err := cluster.NewSecureClient(user, endpoints...)
	if err != nil {
		return err
	}
	defer visitor.Close()
	events := visitor.Watch(ctx, "stored/", clientv3.WithPrefix())
	lease, err := visitor.Grant(ctx, 5)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(visitor, concurrency.WithLease(lease.ID))
	if err != nil {
		return err
	}
	if err := concurrency.NewMutex(session, fmt.Sprint("lock/", n)).Lock(ctx); err != nil {
		return err
	}
	if response := <-events; len(response.Events) == 0 {
		return fmt.Errorf("the watch ended without an event: %w", response.Err())
	}
	return nil
}

func compact(ctx context.Context, c *clientv3.Client) error {
	const keptRevisions = 1000
	now, err := c.Get(ctx, "any")
	if err == nil {
		_, err = c.Compact(ctx, max(now.Header.Revision-keptRevisions, 1))
	}
	return err
}
