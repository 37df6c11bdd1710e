package check

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// puts returns acknowledged puts of one key, one per second.
func puts(count int) (ops []history.Op) {
	for id := 1; id <= count; id++ {
		end := time.Duration(id) * time.Second
		ops = append(ops, history.Op{
			ID: id, Kind: history.Put, Key: "k", Value: fmt.Sprint(id), Outcome: history.OK, Revision: int64(id + 1), Begin: end - 1, End: end, Receipt: 1,
		})
	}
	return ops
}

func resultOf(r Result, promise string) report.Result {
	return r.Checks[slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.Promise == promise })].Result
}

// The history of five acknowledged writes is compacted. A sixth write has an unknown outcome.
func TestReceiptsAccountForCompactedWrites(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		receipts map[int]history.Receipt
		want     report.Result
		loss     Loss
	}{
		"unread":                        {nil, report.Unknown, Loss{}},
		"compaction":                    {map[int]history.Receipt{1: {Writes: 5, Last: 5}}, report.Held, Loss{}},
		"unknown write applied":         {map[int]history.Receipt{1: {Writes: 6, Last: 6}}, report.Held, Loss{}},
		"restore":                       {map[int]history.Receipt{1: {Writes: 2, Last: 2}}, report.Broken, Loss{3, 3 * s, 5 * s, false}},
		"last write after the restore":  {map[int]history.Receipt{1: {Writes: 3, Last: 5}}, report.Broken, Loss{2, 3 * s, 4 * s, false}},
		"unknown write replaces a loss": {map[int]history.Receipt{1: {Writes: 5, Last: 6}}, report.Broken, Loss{1, 5 * s, 5 * s, false}},
		"backup from before the drill":  {map[int]history.Receipt{}, report.Broken, Loss{5, s, 5 * s, true}},
	} {
		h := &history.History{First: 1, Compacted: 100, Last: 101, Ops: puts(6), Receipts: c.receipts}
		h.Ops[5].Outcome = history.Unknown
		if r := All(h); resultOf(r, NoLostWrite) != c.want || r.Loss != c.loss {
			t.Errorf("%s: %v with %+v, want %v with %+v", name, resultOf(r, NoLostWrite), r.Loss, c.want, c.loss)
		}
	}
}

// The drill's final write has no receipt. After a rollback it can reuse a revision that the watchers have passed, so their history lacks it.
func TestFinalWriteAfterARollbackIsNotLost(t *testing.T) {
	h := &history.History{First: 1, Last: 3, Ops: puts(3), Receipts: map[int]history.Receipt{1: {Writes: 1, Last: 1}}}
	h.Truth = []history.Event{{Revision: 2, Key: "k", Value: "1"}, {Revision: 3, Key: "k", Value: "2"}}
	final := &h.Ops[2]
	final.Key, final.Revision, final.Receipt = "end", 3, 0
	if got, want := All(h).Loss, (Loss{Writes: 1, From: 2 * time.Second, To: 2 * time.Second}); got != want {
		t.Errorf("the loss is %+v, want %+v", got, want)
	}
}

func TestNoGuaranteeHoldsWithoutEvidence(t *testing.T) {
	for _, c := range All(&history.History{First: 1, Last: 2}).Checks {
		if c.Result != report.Unknown || !c.NotChecked {
			t.Errorf("without requests: %+v", c)
		}
	}
	h := generate(1, 200)
	delete(h.Dumps, h.Members[0])
	if got := resultOf(All(h), ReplicasAgree); got != report.Unknown {
		t.Errorf("without the keys of one member, %q is %v", ReplicasAgree, got)
	}
}

func TestCrossCheckReachesLateFault(t *testing.T) {
	for found, want := range map[string]report.Result{"900": report.Held, "7": report.Held, "899": report.Broken} {
		h := &history.History{Ops: puts(1000), Faults: []history.Fault{{At: 890 * time.Second}}}
		h.Ops[6].Outcome = history.Unknown // it can take effect at any later time
		h.Ops[900].Kind, h.Ops[900].Found = history.Get, found
		if got := resultOf(All(h), CrossCheck); got != want {
			t.Errorf("a read of %s after the put of 900: %v, want %v", found, got, want)
		}
	}
}

// A lease of 6 s keeps its key for 30 s, and the drill has recorded no fault. An outage excuses that, but is no evidence of an expiry.
func TestLeaseMayOutlastAnOutage(t *testing.T) {
	for outcome, want := range map[history.Outcome]report.Result{history.OK: report.Broken, history.Unknown: report.Unknown} {
		h := &history.History{
			First: 1, Last: 31, Ops: puts(30), Leases: []history.Lease{{ID: 9, TTL: 6 * time.Second}},
			Truth: []history.Event{{Revision: 2, Key: "leased", Lease: 9}},
		}
		for i := 1; i < 29; i++ {
			h.Ops[i].Outcome = outcome
		}
		if got := resultOf(All(h), Leases); got != want {
			t.Errorf("while writes are %s: %v, want %v", outcome, got, want)
		}
	}
}
