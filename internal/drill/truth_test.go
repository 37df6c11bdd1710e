package drill

import (
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

func TestWatchedJoinsWatchersWithoutGaps(t *testing.T) {
	watch := func(watcher int, from int64, revisions ...int64) history.Watch {
		w := history.Watch{Watcher: watcher, From: from}
		for _, r := range revisions {
			w.Batches = append(w.Batches, history.Batch{Revision: r, Events: []history.Event{{Revision: r}}})
		}
		return w
	}
	progress := history.Watch{Watcher: 1, From: 4, Batches: []history.Batch{{Revision: 6}}}
	for name, c := range map[string]struct {
		watches []history.Watch
		want    []int64 // nil if revisions are missing
	}{
		"one watcher":           {[]history.Watch{watch(1, 2, 2, 3), watch(1, 4, 5, 7, 9)}, []int64{2, 3, 5, 7}},
		"overlapping watchers":  {[]history.Watch{watch(5, 4, 5, 7, 9), watch(1, 2, 2), watch(2, 2, 2, 3, 5)}, []int64{2, 3, 5, 7}},
		"progress notification": {[]history.Watch{watch(1, 2, 2, 3), progress, watch(1, 7, 7, 9)}, []int64{2, 3, 7}},
		"skipped revisions":     {[]history.Watch{watch(1, 2, 2, 3), watch(5, 5, 5, 7, 9)}, nil},
		"ends too early":        {[]history.Watch{watch(1, 2, 2, 3, 7)}, nil},
	} {
		events, ok := watched(&history.History{First: 1, Members: []string{"n1", "n2", "n3"}, Watches: c.watches}, 8)
		var got []int64
		for _, e := range events {
			got = append(got, e.Revision)
		}
		if ok != (c.want != nil) || ok && !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, %v; want %v", name, got, ok, c.want)
		}
	}
}
