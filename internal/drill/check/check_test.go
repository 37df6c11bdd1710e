package check

import (
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Histories of a correct cluster are found to be without fault, whole, compacted, and without the store's own history.
func TestCorrect(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, testkit.Size(50, 300)) {
		h := generate(seed, 1000)
		switch {
		case seed%10 == 3:
			compact(h)
		case seed%10 == 7:
			h.Last, h.Truth, h.Dumps, h.Hashes = 0, nil, nil, nil
		}
		r := All(h)
		for _, v := range r.Violations {
			t.Errorf("seed %d: %s: %s", seed, v.Promise, v.Text)
		}
		for _, c := range r.Checks {
			if c.Looked == "" || c.Means == "" || c.Violations != 0 {
				t.Errorf("seed %d: check %+v", seed, c)
			}
		}
		if seed == 1 {
			for _, c := range r.Checks {
				t.Logf("%s: %s", c.Promise, c.Looked)
			}
		}
	}
}

// An empty history breaks nothing.
func TestNothing(t *testing.T) {
	if r := All(&history.History{}); len(r.Violations) > 0 || len(r.Checks) != len(promises) {
		t.Errorf("%+v", r)
	}
}

func BenchmarkAll(b *testing.B) {
	h := generate(1, 200_000)
	b.Logf("%d requests, %d changes", len(h.Ops), len(h.Truth))
	for b.Loop() {
		if r := All(h); len(r.Violations) > 0 {
			b.Fatal(r.Violations[0].Text)
		}
	}
}

// A missing final history proves neither that a write was lost nor that it was kept.
func TestUnreadHistoryIsNotChecked(t *testing.T) {
	h := &history.History{First: 1, Ops: []history.Op{{ID: 1, Kind: history.Put, Key: "k", Value: "v", Outcome: history.OK, Revision: 2}}}
	if c := All(h).Checks[0]; !c.NotChecked || c.Violations > 0 {
		t.Errorf("without the history: %+v", c)
	}
	h.Last, h.Etcd = 2, true
	if c := All(h).Checks[0]; c.NotChecked || c.Violations != 1 {
		t.Errorf("with a history of etcd that lacks the write: %+v", c)
	}
}

// A restore that raises the revision leaves the same history as a compaction.
func TestCompactedWritesAreNotChecked(t *testing.T) {
	h := generate(1, 1000)
	compact(h)
	if c := All(h).Checks[0]; c.Promise != NoLostWrite || !c.NotChecked {
		t.Errorf("%+v", c)
	}
}
