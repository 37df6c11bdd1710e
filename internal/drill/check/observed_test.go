package check

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// A guarantee holds only if the drill has seen the thing happen.
func TestGuaranteesNeedObservations(t *testing.T) {
	for name, c := range map[string]struct {
		promise string
		change  func(*history.History)
		want    report.Result
	}{
		"all hashes":        {ReplicasAgree, func(*history.History) {}, report.Held},
		"no hash":           {ReplicasAgree, func(h *history.History) { h.Hashes = nil }, report.Unknown},
		"one hash missing":  {ReplicasAgree, func(h *history.History) { h.Hashes = h.Hashes[1:] }, report.Unknown},
		"other compaction":  {ReplicasAgree, func(h *history.History) { h.Hashes[1].Compact++ }, report.Unknown},
		"expiries":          {Leases, func(*history.History) {}, report.Held},
		"awaited in vain":   {Leases, func(h *history.History) { h.Leases = append(h.Leases, history.Lease{ID: 1, Awaited: true}) }, report.Unknown},
		"watchers":          {Watches, func(*history.History) {}, report.Held},
		"watcher is behind": {Watches, func(h *history.History) { addWatcher(h, false) }, report.Unknown},
		"watch has stalled": {Watches, func(h *history.History) { addWatcher(h, true) }, report.Broken},
	} {
		h := generate(1, 1000)
		c.change(h)
		if got := resultOf(All(h), c.promise); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func addWatcher(h *history.History, stalled bool) {
	h.Watches = append(h.Watches, history.Watch{Watcher: 99, Prefix: h.Prefix, From: h.First + 1, Behind: true, Stalled: stalled})
}

// step is a successful request that takes one second.
func step(kind history.Kind, client int, second time.Duration, token, revision int64) history.Op {
	return history.Op{
		ID: int(revision), Client: client, Kind: kind, Begin: second * time.Second, End: (second + 1) * time.Second, Outcome: history.OK,
		Expected: token, Revision: revision, Applied: kind == history.Fenced,
	}
}

// Client 1 holds the lock with token 10, and then client 2 with token 20. Each case adds one request.
func TestOneLockHolder(t *testing.T) {
	handover := []history.Op{
		step(history.Lock, 1, 0, 10, 10), step(history.Fenced, 1, 2, 10, 11), step(history.Lock, 2, 4, 20, 21), step(history.Fenced, 2, 8, 20, 30),
	}
	with := func(op history.Op, change func(*history.Op)) history.Op {
		change(&op)
		return op
	}
	late := step(history.Fenced, 1, 6, 10, 25)
	for name, c := range map[string]struct {
		op   history.Op
		want report.Result
	}{
		"concurrent, but ordered before":   {step(history.Fenced, 1, 4, 10, 19), report.Held},
		"late write is rejected":           {with(late, func(op *history.Op) { op.Applied = false }), report.Held},
		"late write has no response":       {with(late, func(op *history.Op) { op.Outcome = history.Unknown }), report.Held},
		"late write is accepted":           {late, report.Broken},
		"concurrent, and ordered after":    {step(history.Fenced, 1, 4, 10, 22), report.Broken},
		"other side has its own revisions": {step(history.Fenced, 1, 6, 10, 12), report.Broken},
		"replaces an unrecorded holder":    {with(step(history.Fenced, 2, 10, 20, 50), func(op *history.Op) { op.Found = "40" }), report.Broken},
		"two clients have one token":       {step(history.Lock, 3, 4, 20, 22), report.Broken},
	} {
		if got := resultOf(All(&history.History{Transactions: append(handover[:4:4], c.op)}), OneLockHolder); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
	if got := resultOf(All(&history.History{Transactions: handover[:3]}), OneLockHolder); got != report.Unknown {
		t.Errorf("with the writes of only one holder: %v", got)
	}
}

func TestConstantSum(t *testing.T) {
	for _, c := range []struct {
		balances string
		transfer int64
		want     report.Result
	}{
		{"1000 1000 1000", 0, report.Unknown},
		{"3050 -50 0", 7, report.Held},
		{"950 1000 1000", 7, report.Broken},
		{"1000 1000 x", 7, report.Broken},
	} {
		h := &history.History{Transactions: []history.Op{{Kind: history.Audit, Outcome: history.OK, Found: c.balances, ModRevision: c.transfer}}}
		if got := resultOf(All(h), ConstantSum); got != c.want {
			t.Errorf("%s: %v, want %v", c.balances, got, c.want)
		}
	}
}
