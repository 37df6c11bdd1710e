package kubeload

import (
	"context"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// run is a small load on a single member.
type run struct {
	*Load
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
}

var must = testkit.Must

func start(t *testing.T) *run {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	l := New(Profile{
		Nodes: 50, Pods: 20, PodsPerSecond: 10, Events: 20, EventsPerLease: 5, APIServers: 2, CompactEvery: 200 * time.Millisecond,
		LargeBytes: 500_000,
	}, []string{c.Nodes[0].ClientAddr})
	t.Cleanup(l.Close)
	must(t, l.Fill(ctx))
	must(t, l.Start(ctx))
	return &run{l, t, ctx, c}
}

// finish stops the load after compactions and a revocation, and returns the results of the checks.
func (r *run) finish() (events, keys int) {
	r.t.Helper()
	must(r.t, r.await(r.ctx, func() bool { return r.compactions >= 2 && r.history.expired > 0 && len(r.samples) >= 50 }))
	must(r.t, r.Stop(r.ctx))
	events, _ = r.CheckWatches(r.ctx)
	return events, r.wrongKeys()
}

func (r *run) wrongKeys() int {
	r.t.Helper()
	keys, err := r.CheckKeys(r.ctx, r.cluster.Nodes[0].ClientAddr)
	must(r.t, err)
	return keys
}

func TestCorrectStorePassesTheChecks(t *testing.T) {
	r := start(t)
	if size, err := List(r.ctx, r.cluster.Nodes[0].ClientAddr, Node, Lease); err != nil || size != 50*(20_000+485) {
		t.Errorf("listed %d bytes, %v", size, err)
	}
	events, keys := r.finish()
	if failures, err := r.Failures(); events+keys+failures != 0 {
		t.Errorf("%d wrong events, %d wrong keys, %d failures: %v", events, keys, failures, err)
	}
	if latencies, failed := r.Writes(epoch, time.Now(), Watched...); len(latencies) != len(r.samples) || failed != 0 {
		t.Errorf("%d latencies and %d failures of %d writes", len(latencies), failed, len(r.samples))
	}
}

func TestCheckKeysFindsDifferences(t *testing.T) {
	r := start(t)
	r.finish()
	client := r.cluster.Client()
	_, err := client.Put(r.ctx, string(name{Node, 1}.key()), "changed")
	must(t, err)
	_, err = client.Delete(r.ctx, string(name{Large, 1}.key()))
	must(t, err)
	_, err = client.Put(r.ctx, kinds[Pod].prefix+"foreign", "added")
	must(t, err)
	if keys := r.wrongKeys(); keys != 3 {
		t.Errorf("%d wrong keys, want 3", keys)
	}
}

func TestCheckWatchesFindsMissingEvents(t *testing.T) {
	r := start(t)
	w := r.servers[1].watchers[Pod]
	w.stream.Cancel()
	w.report(context.Canceled)
	r.submit(change{name: name{Pod, 1e9}}, time.Now())
	if events, keys := r.finish(); events == 0 || keys != 0 {
		t.Errorf("%d wrong events and %d wrong keys, want only wrong events", events, keys)
	}
}

func TestCheckWatchesFindsWrongEvents(t *testing.T) {
	l := New(Profile{APIServers: 1}, []string{"unused"})
	key, value, old := []byte("key"), keyValue{value: []byte("new")}, keyValue{value: []byte("old")}
	for what, tc := range map[string]struct {
		previous []keyValue // of each received event
		want     int
	}{
		"correct": {[]keyValue{old}, 0}, "no prev_kv": {[]keyValue{{}}, 1}, "repeated": {[]keyValue{old, old}, 1},
	} {
		w := &watcher{load: l, kind: Pod}
		l.history, l.servers[0].watchers = history{first: 5, received: make([]digests, 1)}, []*watcher{w}
		l.history.acknowledge(7, digest(key, false, checksum(value.value), checksum(old.value)))
		for _, previous := range tc.previous {
			w.receive(false, keyValue{key, value.value, 7}, previous)
		}
		if got, _ := l.CheckWatches(t.Context()); got != tc.want {
			t.Errorf("%s: %d wrong events, want %d", what, got, tc.want)
		}
	}
}

// TestFailedWritesAreCounted also shows that writes with an unknown outcome do not appear as wrong keys.
func TestFailedWritesAreCounted(t *testing.T) {
	r := start(t)
	r.cluster.Nodes[0].Kill()
	must(t, r.await(r.ctx, func() bool { return r.failures >= 10 }))
	r.cluster.Nodes[0].Restart()
	r.mu.Lock()
	r.samples = nil
	r.mu.Unlock()
	if _, keys := r.finish(); keys != 0 {
		t.Errorf("%d wrong keys", keys)
	}
	if _, ended := r.CheckWatches(r.ctx); ended == nil {
		t.Error("the end of the watches is not reported")
	}
}
