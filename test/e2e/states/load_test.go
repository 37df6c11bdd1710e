package states

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// load makes each kind of call with etcd's Go client, and repeats none. A failed call or a stale response fails the test.
type load struct {
	t     *testing.T
	calls atomic.Int64
	stop  func()
}

// startLoad begins the calls. No response may be older than the given revision.
func startLoad(t *testing.T, client *clientv3.Client, oldest int64) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	l := &load{t: t, stop: sync.OnceFunc(func() { cancel(); wg.Wait() })}
	t.Cleanup(l.stop)
	lease, err := client.Grant(ctx, 10)
	testkit.Must(t, err)
	renewals, err := client.KeepAlive(clientv3.WithRequireLeader(ctx), lease.ID)
	testkit.Must(t, err)
	wg.Go(func() {
		for range renewals {
		}
		if ctx.Err() == nil {
			t.Error("the Go client has lost its lease")
		}
	})
	for name, request := range requestsOf(client, lease.ID, oldest) {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				limited, cancel := context.WithTimeout(ctx, time.Minute)
				if err := request(limited); err != nil && ctx.Err() == nil {
					t.Errorf("%s: %v", name, err)
				}
				cancel()
				l.calls.Add(1)
			}
		})
	}
	return l
}

func requestsOf(client *clientv3.Client, lease clientv3.LeaseID, oldest int64) map[string]func(context.Context) error {
	current := func(revision int64) error {
		if revision < oldest {
			return fmt.Errorf("%w: it has revision %d of %d", errStale, revision, oldest)
		}
		return nil
	}
	return map[string]func(context.Context) error{
		"put": func(ctx context.Context) error {
			return succeeds(client.Put(ctx, "go", "v", clientv3.WithLease(lease)))
		},
		"get":     func(ctx context.Context) error { return succeeds(client.Get(ctx, "go")) },
		"grant":   func(ctx context.Context) error { return succeeds(client.Grant(clientv3.WithRequireLeader(ctx), 5)) },
		"renewal": func(ctx context.Context) error { return succeeds(client.KeepAliveOnce(ctx, lease)) },
		"serializable get": func(ctx context.Context) error {
			r, err := client.Get(ctx, "go", clientv3.WithSerializable())
			if err != nil {
				return err
			}
			return current(r.Header.Revision)
		},
		"watch": func(ctx context.Context) error {
			watcher := clientv3.NewWatcher(client) // with a stream of its own
			defer watcher.Close()
			r, open := <-watcher.Watch(clientv3.WithRequireLeader(ctx), "go")
			if !open || r.Err() != nil {
				return errors.Join(errors.New("the watch has ended"), r.Err())
			}
			return current(r.Events[0].Kv.ModRevision)
		},
	}
}

// await waits until the load has made so many further calls.
func (l *load) await(calls int64) {
	goal := l.calls.Load() + calls
	testkit.Eventually(l.t, "the Go client makes progress", func() bool { return l.calls.Load() >= goal })
}
