package conditions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	probeInterval = 250 * time.Millisecond
	probeTimeout  = 10 * time.Second
	probeLeaseTTL = 20 // seconds
)

// A probe is one kind of request. Each has its own client, so that round-robin balancing sends it to all members equally.
type probe struct {
	name string
	send func(ctx context.Context, number int) error
}

func (tr *trial) newProbes() []probe {
	dial := func(endpoints ...string) *clientv3.Client {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
		testkit.Must(tr.t, err)
		tr.t.Cleanup(func() { client.Close() })
		return client
	}
	all := tr.bed.Cluster.Endpoints()
	writer, reader, holder := dial(all...), dial(all...), dial(all...)
	var lease *clientv3.LeaseGrantResponse
	testkit.Must(tr.t, tr.request(tr.t.Context(), "grant a lease", func(ctx context.Context) (err error) {
		lease, err = holder.Grant(ctx, probeLeaseTTL)
		return err
	}))
	probes := []probe{
		{"puts", func(ctx context.Context, number int) error {
			_, err := writer.Put(ctx, fmt.Sprint("put/", number), value(number, tr.plan.ValueBytes))
			return err
		}},
		{"gets", func(ctx context.Context, _ int) error {
			_, err := reader.Get(ctx, "any")
			return err
		}},
		{"keep-alives", func(ctx context.Context, _ int) error {
			_, err := holder.KeepAliveOnce(ctx, lease.ID)
			return err
		}},
	}
	if !tr.plan.singlesOut(0) {
		client := dial(tr.bed.Members[0].ClientURL())
		probes = append(probes, probe{"leader puts", func(ctx context.Context, _ int) error {
			_, err := client.Put(ctx, "leader", "")
			return err
		}})
	}
	followers := testbed.All.Among(tr.Members)[1:]
	if unaffected := slices.DeleteFunc(followers, tr.plan.singlesOut); len(unaffected) > 0 {
		client := dial(tr.bed.Members[unaffected[0]].ClientURL())
		probes = append(probes, probe{"watched puts", func(ctx context.Context, number int) error {
			return putAndWatch(ctx, client, fmt.Sprint("watched/", number))
		}})
	}
	return probes
}

func putAndWatch(ctx context.Context, client *clientv3.Client, key string) error {
	put, err := client.Put(ctx, key, "")
	if err != nil {
		return err
	}
	watcher := clientv3.NewWatcher(client) // a shared stream would create only one watch at a time
	defer watcher.Close()
	for response := range watcher.Watch(ctx, key, clientv3.WithRev(put.Header.Revision)) {
		if len(response.Events) > 0 || response.Err() != nil {
			return response.Err()
		}
	}
	return fmt.Errorf("watch: %w", cmp.Or(ctx.Err(), errors.New("closed without an event")))
}

// run sends requests at a fixed rate, whether or not earlier requests have finished. It returns their results in that order.
func (p probe) run(ctx context.Context, duration time.Duration) []error {
	results := make([]error, duration/probeInterval)
	var pending sync.WaitGroup
	begin := time.Now()
	for i := range results {
		testbed.Sleep(ctx, time.Until(begin.Add(time.Duration(i)*probeInterval)))
		pending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			results[i] = p.send(ctx, i)
		})
	}
	pending.Wait()
	return results
}
