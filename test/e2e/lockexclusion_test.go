package e2e

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var soak = flag.Duration("soak", 0, "the least time for which TestMutualExclusion and TestWatchersAndLeasesUnderChaos inject faults")

// TestMutualExclusion counts the holders of locks and elections while members are killed, stopped and paused, and while clients time
// out, cancel and retry with the same lease. No lease expires, so a holder must keep its key until it releases it.
//
// The test runs every fault once, and repeats them for the duration in the flag -soak. After each fault it waits until every client
// has been the holder again, so a slow machine makes it longer, but does not reduce its coverage.
func TestMutualExclusion(t *testing.T) {
	t.Parallel()
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd's cleanup of a canceled call can delete the holder's key")
	}
	duration := *soak
	rng := testkit.Rand(t)
	c := cluster.Start(t, cluster.Config{InMemory: true})

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var contenders []*lockContender
	holders := map[string]*atomic.Int32{}
	for _, queue := range []string{"short", "long", "long"} { // two and four contenders, half of them through the gateway
		for _, l := range lockClients(c) {
			name := l.method() + "-" + queue
			holders[name] = cmp.Or(holders[name], new(atomic.Int32))
			k := &lockContender{client: l, t: t, rng: rand.New(rand.NewPCG(rng.Uint64(), 0)), name: name, holders: holders[name]}
			contenders = append(contenders, k)
			running.Go(func() { k.run(ctx) })
		}
	}
	awaitProgress := func() {
		for _, k := range contenders {
			k.progressed.Store(false)
		}
		for _, k := range contenders {
			testkit.Eventually(t, k.client.String()+" acquires "+k.name, func() bool { return k.progressed.Load() || t.Failed() })
		}
		if t.Failed() {
			t.FailNow()
		}
	}

	restart := func(n *cluster.Node) { n.Restart() }
	faults := []struct {
		name         string
		offset       int // of the member, from the leader
		inject, heal func(*cluster.Node)
	}{
		{"pause the leader", 0, (*cluster.Node).Pause, (*cluster.Node).Continue},
		{"pause a follower", 1, (*cluster.Node).Pause, (*cluster.Node).Continue},
		{"pause the other follower", 2, (*cluster.Node).Pause, (*cluster.Node).Continue},
		{"kill the leader", 0, (*cluster.Node).Kill, restart},
		{"kill a follower", 1, (*cluster.Node).Kill, restart},
		{"stop the leader", 0, func(n *cluster.Node) { n.Stop() }, restart},
	}
	tooFewRetries := func(k *lockContender) bool { return k.retried.Load() < 3 }
	awaitProgress()
	for round, end := 0, time.Now().Add(duration); round == 0 || time.Now().Before(end); round++ {
		for _, i := range rng.Perm(len(faults)) {
			fault := faults[i]
			t.Log(fault.name)
			node := c.Nodes[(c.Leader()+fault.offset)%len(c.Nodes)]
			fault.inject(node)
			time.Sleep(time.Duration(300+rng.IntN(2200)) * time.Millisecond) // shorter or longer than an election timeout
			fault.heal(node)
			awaitProgress()
		}
	}
	testkit.Eventually(t, "every client has succeeded with retries", func() bool { return !slices.ContainsFunc(contenders, tooFewRetries) })
	for _, k := range contenders {
		t.Logf("%s acquired %s %d times, %d of them with a retry", k.client, k.name, k.acquired.Load(), k.retried.Load())
	}
}

// lockContender acquires and releases one lock or election in a loop.
type lockContender struct {
	client  lockClient
	t       *testing.T
	rng     *rand.Rand
	name    string
	holders *atomic.Int32 // shared by the contenders for name

	acquired, retried atomic.Int64
	progressed        atomic.Bool
}

func (k *lockContender) run(ctx context.Context) {
	for ctx.Err() == nil {
		var lease clientv3.LeaseID
		k.retry(ctx, func(ctx context.Context, node int) error {
			resp, err := k.client.cluster.Client(node).Grant(ctx, lockLeaseTTL)
			if err == nil {
				lease = resp.ID
			}
			return err
		})
		for reusable := true; reusable; {
			reusable = k.hold(ctx, int64(lease))
		}
		k.retry(ctx, func(ctx context.Context, node int) error {
			_, err := k.client.cluster.Client(node).Revoke(ctx, lease)
			if errors.Is(err, rpctypes.ErrLeaseNotFound) {
				return nil
			}
			return err
		})
	}
}

// hold acquires, checks and releases the lock, and reports whether the lease may be used again.
func (k *lockContender) hold(ctx context.Context, lease int64) (reusable bool) {
	var held *electionpb.LeaderKey
	failures := k.retry(ctx, func(ctx context.Context, node int) (err error) {
		held, err = k.client.acquire(ctx, node, k.name, lease)
		return err
	})
	if ctx.Err() != nil {
		return false
	}
	if n := k.holders.Add(1); n > 1 {
		k.t.Errorf("%s has %d holders after %s acquired %s", k.name, n, k.client, held.Key)
	}
	time.Sleep(time.Duration(k.rng.IntN(60)) * time.Millisecond) // the critical section
	k.retry(ctx, func(ctx context.Context, node int) error {
		exists, err := k.client.keyExists(ctx, node, held)
		if err == nil && !exists {
			k.t.Errorf("%s holds %s after %d failed calls, but the key was deleted", k.client, held.Key, failures)
		}
		return err
	})
	k.holders.Add(-1)
	k.acquired.Add(1)
	if failures > 0 {
		k.retried.Add(1)
	}
	k.progressed.Store(true)

	failures = k.retry(ctx, func(ctx context.Context, node int) error { return k.client.release(ctx, node, held) })
	// Unlike Resign, Unlock names no revision, so a delayed Unlock would release the next acquisition with this lease.
	return k.client.election || failures == 0
}

// retry repeats a call on random members until it succeeds or ctx ends. Each attempt has a deadline or is canceled. The timeout starts
// between 1 and 128 ms, to interrupt every step of a call, and then doubles, so that the call also succeeds on a slow machine.
func (k *lockContender) retry(ctx context.Context, call func(ctx context.Context, node int) error) (failures int) {
	for timeout := time.Millisecond << k.rng.IntN(8); ctx.Err() == nil; timeout = min(2*timeout, 5*time.Second) {
		deadline, cancelAfter := timeout, time.Hour
		if k.rng.IntN(2) == 0 {
			deadline, cancelAfter = cancelAfter, deadline
		}
		attempt, cancel := context.WithTimeout(ctx, deadline)
		timer := time.AfterFunc(cancelAfter, cancel)
		err := call(attempt, k.rng.IntN(len(k.client.cluster.Nodes)))
		timer.Stop()
		cancel()
		if err == nil {
			break
		}
		failures++
	}
	return failures
}
