package availability

import (
	"math"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	recorded "github.com/quorumkv/quorumkv/internal/drill/history"
	drillload "github.com/quorumkv/quorumkv/internal/drill/load"
	"github.com/quorumkv/quorumkv/test/internal/workload"
)

// violations runs the drills' checker on a finished history, given the keys that are stored afterwards. The clients record only
// revisions, so each key stands for its value, and a read counts as served at the oldest revision that it may return.
func (h history) violations(stored []*mvccpb.KeyValue) []string {
	changes := map[int64]recorded.Event{}
	for _, kv := range stored {
		kv.Value = kv.Key
		changes[kv.ModRevision] = drillload.EventOf(&mvccpb.Event{Kv: kv})
	}
	var ops []recorded.Op
	for i, r := range h.requests {
		origin := h.requests[0].start.Add(-time.Hour)
		op := recorded.Op{ID: i + 1, Key: r.key, Begin: r.start.Sub(origin), End: r.end.Sub(origin), Outcome: recorded.OK}
		if r.isPut {
			op.Kind, op.Value, op.Revision = recorded.Put, r.key, r.revision
		} else {
			op.Kind, op.Found, op.ModRevision, op.Revision = recorded.Get, changes[r.revision].Value, r.revision, r.minRevision
		}
		if r.failed() {
			op.Outcome = recorded.Unknown
		}
		ops = append(ops, op)
	}
	watches := make([]recorded.Watch, len(h.watches))
	for i, w := range h.watches {
		watches[i] = recorded.Watch{Watcher: i, Member: w.origin, From: 1}
		for _, e := range w.events {
			change := changes[e.revision]
			change.Revision = e.revision
			// Without the revisions in the reads' headers, the time of an event proves nothing about them.
			watches[i].Batches = append(watches[i].Batches, recorded.Batch{At: math.MaxInt64, Events: []recorded.Event{change}})
		}
	}
	return workload.CheckWriteOnce(ops, watches, stored)
}

func TestViolations(t *testing.T) {
	for _, tc := range []struct {
		want    string
		version int64
		history history
	}{
		{"", 1, history{watches: []watch{{events: []event{{revision: 2}}}}}},
		{"linearizable", 2, history{}},
		{"no lost write", 1, history{requests: []request{{isPut: true, key: "c", revision: 4}}}},
		{"linearizable", 1, history{requests: []request{{key: "a", minRevision: 2}}}},
		{"watch", 1, history{watches: []watch{{events: []event{{revision: 3}}}}}},
		{"watch", 1, history{watches: []watch{{events: []event{{revision: 2}, {revision: 2}}}}}},
	} {
		tc.history.requests = append(tc.history.requests, request{isPut: true, key: "a", revision: 2}, request{isPut: true, key: "b", revision: 3})
		found := tc.history.violations([]*mvccpb.KeyValue{
			{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: tc.version},
			{Key: []byte("b"), CreateRevision: 3, ModRevision: 3, Version: 1},
		})
		if kind, _, _ := strings.Cut(strings.Join(found, "\n"), ":"); kind != tc.want {
			t.Errorf("got %q, want %q", found, tc.want)
		}
	}
}
