package availability

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// violations describes the lost, repeated and stale results in a finished history, given the keys that are stored afterwards.
func (h history) violations(stored []*mvccpb.KeyValue) (found []string) {
	report := func(format string, args ...any) { found = append(found, fmt.Sprintf(format, args...)) }
	revisionOf := map[string]int64{}
	var revisions []int64
	for _, kv := range stored {
		revisionOf[string(kv.Key)], revisions = kv.ModRevision, append(revisions, kv.ModRevision)
		if kv.Version != 1 {
			report("repeated write: %s has version %d", kv.Key, kv.Version)
		}
	}
	for _, r := range h.requests {
		if r.err == nil && r.revision < r.minRevision {
			report("stale response: %s had revision %d after %d was acknowledged", r.key, r.revision, r.minRevision)
		}
		if r.isAcknowledgedPut() && revisionOf[r.key] != r.revision {
			report("lost write: %s was acknowledged at revision %d, and is stored at %d", r.key, r.revision, revisionOf[r.key])
		}
	}
	slices.Sort(revisions)
	for _, w := range h.watches {
		for i, e := range w.events {
			if i >= len(revisions) || e.revision != revisions[i] {
				report("event out of sequence: revision %d on a watch that started on %s", e.revision, w.origin)
				break
			}
		}
	}
	return found
}

func TestViolations(t *testing.T) {
	for _, tc := range []struct {
		want    string
		version int64
		history history
	}{
		{"", 1, history{requests: []request{{isPut: true, key: "a", revision: 2}}, watches: []watch{{events: []event{{revision: 2}}}}}},
		{"repeated write", 2, history{}},
		{"lost write", 1, history{requests: []request{{isPut: true, key: "c", revision: 4}}}},
		{"stale response", 1, history{requests: []request{{key: "a", minRevision: 2}}}},
		{"event out of sequence", 1, history{watches: []watch{{events: []event{{revision: 3}}}}}},
		{"event out of sequence", 1, history{watches: []watch{{events: []event{{revision: 2}, {revision: 2}}}}}},
	} {
		found := tc.history.violations([]*mvccpb.KeyValue{
			{Key: []byte("a"), ModRevision: 2, Version: tc.version}, {Key: []byte("b"), ModRevision: 3, Version: 1},
		})
		if kind, _, _ := strings.Cut(strings.Join(found, "\n"), ":"); kind != tc.want {
			t.Errorf("got %q, want %q", found, tc.want)
		}
	}
}
