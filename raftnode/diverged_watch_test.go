package raftnode_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// TestWatchesAfterDivergence lets node 3 apply one request differently, and then replaces its state in each of the ways that a running node
// has. Its watches must be canceled if it can know of the divergence, and must continue if there was none.
func TestWatchesAfterDivergence(t *testing.T) {
	// The harness turns the key "a" into "b" and "b" into "a", and the revision 1 into 2. Only "a" exists.
	requests := map[string][]byte{
		"higher revision":         deleteRequest("b"),
		"equal revision":          putRequest("a", "2"),
		"lower revision":          deleteRequest("a"),
		"higher compact revision": compactRequest(1),
	}
	replacements := map[string]func(*cluster){
		"corruption check": func(c *cluster) { c.tick(60, c.nodes...) },
		"corrupt file":     func(c *cluster) { c.node(3).raft.LoseState(backend.ErrDamaged) },
		"lagging":          fallBehindLog,
		"lagging after a check": func(c *cluster) {
			for c.node(3).view.Check.Index == 0 {
				c.tick(1, c.node(1))
			}
			fallBehindLog(c)
		},
	}
	for _, test := range []struct{ replacement, divergence string }{
		{"corruption check", "higher revision"},
		{"corruption check", "equal revision"},
		{"corruption check", "lower revision"},
		{"corrupt file", "higher revision"},
		{"corrupt file", "equal revision"},
		{"corrupt file", "none"},
		{"lagging", "higher revision"},
		{"lagging", "higher compact revision"},
		{"lagging", "none"},
		{"lagging after a check", "lower revision"},
		{"lagging after a check", "none"},
	} {
		t.Run(test.replacement+"/"+test.divergence, func(t *testing.T) {
			c := newCluster(t, 3, raftnode.Config{
				SegmentBytes: 64 << 10, BallastBytes: -1, CheckInterval: 60 * tick, CheckEntries: math.MaxUint64,
				SnapshotEntries: 4, CatchUpEntries: 2, LogBytes: 1, MaxLogBytes: 1,
			})
			c.tick(10, c.nodes...)
			leader, n := c.node(1), c.node(3)
			leader.propose("put", putRequest("a", "1"))
			c.settle()
			before, want := watchKey(n, "z"), []string{"z=1"}
			if request := requests[test.divergence]; request != nil {
				n.twist, want = true, []string{"compacted", "end of stream"}
				leader.propose("diverge", request)
				c.settle()
			}

			replacements[test.replacement](c)
			c.tick(10, c.nodes...)
			if n.stat.SnapshotsInstalled != 1 || (n.stat.HistoriesDiverged > 0) != (test.replacement == "corruption check") {
				t.Fatalf("the state was not replaced as intended: %+v\n%s", n.stat, c.take())
			}
			after := watchKey(n, "z")
			leader.propose("put", putRequest("z", "1"))
			c.settle()
			if !slices.Equal(*before, want) {
				t.Errorf("the old watch got %q, want %q", *before, want)
			}
			if !slices.Equal(*after, []string{"z=1"}) {
				t.Errorf("the new watch got %q", *after)
			}
		})
	}
}

// TestWatchesEndBeforeRebuild checks that watches do not wait for the new state. Their clients would be redirected meanwhile, and would resume
// on another member as if nothing had happened.
func TestWatchesEndBeforeRebuild(t *testing.T) {
	c := newCluster(t, 3, raftnode.Config{SegmentBytes: 64 << 10, BallastBytes: -1, CheckInterval: 20 * tick})
	c.tick(10, c.nodes...)
	got := watchKey(c.node(3), "a")
	c.node(3).twist, c.cuts = true, []filter{{kind: "SnapshotChunk"}}
	c.node(1).propose("put", putRequest("a", "1"))
	c.tick(20, c.nodes...)
	if want := []string{"a=2", "compacted", "end of stream"}; !slices.Equal(*got, want) {
		t.Errorf("the watch got %q, want %q", *got, want)
	}
}

// fallBehindLog makes node 3 need a snapshot from the leader. The revision does not change.
func fallBehindLog(c *cluster) {
	c.cuts = []filter{{to: 3}}
	for range 20 {
		c.node(1).propose("delete", deleteRequest("missing"))
		c.tick(1, c.node(1), c.node(2))
	}
	c.cuts = nil
}

// watchKey opens a watch, and returns the growing list of what it has received.
func watchKey(n *node, key string) *[]string {
	var got []string
	var stream *watch.Stream
	carryOut := func(w *watch.Work) {
		responses, err := watch.Collect(w, 1<<20)
		if err != nil {
			n.c.t.Fatal(err)
		}
		for _, r := range responses {
			for _, e := range r.Events {
				got = append(got, fmt.Sprintf("%s=%s", e.KV.Key, e.KV.Value))
			}
			if r.Compacted > 0 {
				got = append(got, "compacted")
			}
		}
		if w.Last {
			got = append(got, "end of stream")
		}
		stream.Done(w)
	}
	stream, err := n.raft.Watch(func(w *watch.Work) { n.posted = append(n.posted, func() { carryOut(w) }) })
	if err != nil {
		n.c.t.Fatal(err)
	}
	stream.Create(0, watch.Spec{Key: key})
	return &got
}
