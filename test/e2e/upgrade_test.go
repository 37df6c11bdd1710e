package e2e

import (
	"context"
	"errors"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/workload"
)

func previousRelease(t *testing.T) cluster.Release {
	t.Helper()
	onlyQuorumKV(t)
	r, err := cluster.Released(cluster.PreviousRelease)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skipf("%v: that release cannot be built", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestUpgradeMemberByMember exchanges the program of one member after the other, the leader's last, under load. No write is
// lost, no request fails while all members run, watchers miss nothing, and a lease that is kept alive lives on.
func TestUpgradeMemberByMember(t *testing.T) {
	old := previousRelease(t)
	_, seed := newRand(t)
	c := cluster.Start(t, cluster.Config{Program: old.Server})
	order := append(c.Followers(), c.Leader())
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() { stop(); running.Wait() })
	watchers := startFollowing(ctx, c, &running)
	keepLease(ctx, t, c)
	load := startLoad(t, c, 8, 3, seed)
	awaitAcks(t, load, 500)

	for _, i := range order {
		n := c.Nodes[i]
		if exit := n.Stop(); exit.Code != 0 {
			t.Errorf("%s ended with %d", n.Name, exit.Code)
		}
		awaitAcks(t, load, 100) // the others go on
		n.Use(cluster.QuorumKV(t))
		n.Restart()
		c.Revision(i)
		load.NoteRecovery()
		awaitAcks(t, load, 500) // every client has found it again
		for _, failure := range load.FailuresDuring(func() { awaitAcks(t, load, 1500) }) {
			t.Errorf("while all members ran, after the upgrade of %s: %v", n.Name, failure)
		}
	}
	if response, err := c.Client().Get(ctx, leaseKeptKey); err != nil || len(response.Kvs) != 1 {
		t.Errorf("the key of a lease that was kept alive: %v, %v", response, err)
	}
	settle(t, c, load)
	finish(t, c, watchers)
	history, err := workload.History(ctx, c.Client(), lastKey)
	if err != nil {
		t.Fatal(err)
	}
	for i, w := range watchers {
		for _, wrong := range w.Judge(history, false) {
			t.Errorf("watcher %d: %s", i, wrong)
		}
	}
}

// startFollowing watches all keys through each node, and through all.
func startFollowing(ctx context.Context, c *cluster.Cluster, running *sync.WaitGroup) (all []*workload.Watcher) {
	clients := []*clientv3.Client{c.Client()}
	for i := range c.Nodes {
		clients = append(clients, c.Client(i))
	}
	for _, client := range clients {
		w := workload.NewWatcher(&workload.Watcher{PrevKV: true, From: 1, Until: lastKey, Clients: []*clientv3.Client{client}})
		all = append(all, w)
		running.Go(func() { w.Run(ctx) })
	}
	return all
}

// leaseKeptKey is not among the keys that the load is judged by.
const leaseKeptKey = "lease-kept"

// keepLease puts a key on a lease of a few seconds and keeps it alive until ctx ends.
func keepLease(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	t.Helper()
	begin, cancel := context.WithTimeout(ctx, testkit.Timeout)
	defer cancel()
	lease, err := c.Client().Grant(begin, 5)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Put(begin, leaseKeptKey, "", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	answers, err := c.Client().KeepAlive(ctx, lease.ID)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for range answers { // until ctx ends
		}
	}()
}
