// Package check judges a drill's history: it looks for promises that the history shows broken, and for nothing else.
// What it reports is proven by the history alone, so one violation is enough to condemn a cluster.
//
// The check rests on revisions. Every answer carries the revision at which the store was when it was given, and the store's
// own history says what happened at each: so there is one order to try, not all, and the whole takes O(n log n). It is
// exact for requests of one key, which most of the load consists of:
//
//   - the store's history, which one watch told in the end, goes through a plain model (store.go)
//   - each request must fit it at its revision: writes made the change there, others saw what there was (writes.go, reads.go)
//   - each request must fit the clock: what began later than somebody had been told of a revision is not older, and newer
//     if it changed something (told.go, order.go)
//   - outcomes that no client was told are read from the store's history: a write is known by its value, a deletion by
//     there being a request that explains it (writes.go, deletions.go)
//
// The lock and the transfers have keys of their own, and are checked from their responses alone (lock.go, sum.go).
//
// What watchers, leases and members say is held against the same model. porcupine, which knows nothing of revisions,
// judges a sample again, so that the judge is judged too.
//
// Not checked: that an answer came at all, or in time; keys outside the drill's prefix; and below a compaction by somebody
// else, contents. An acknowledged write below such a compaction needs a receipt (receipts.go), or "no lost write" is not checked.
package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// The promises, as violations and checks name them.
const (
	NoLostWrite     = "no lost write"
	NoStaleRead     = "no stale read"
	Linearizable    = "linearizable"
	NoInventedWrite = "no invented write"
	Serializable    = "serializable reads"
	Watches         = "watch"
	Leases          = "lease"
	OneLeader       = "one leader per term"
	ReplicasAgree   = "replicas agree"
	CrossCheck      = "linearizable, checked again"
	OneLockHolder   = "one lock holder"
	ConstantSum     = "constant sum"
)

// promises are in the order in which they are reported: the most telling first.
var promises = []struct{ name, means string }{
	{NoLostWrite, "Every acknowledged write is stored unchanged on every member."},
	{NoStaleRead, "A linearizable read sees every write that any client had observed before the read began."},
	{Linearizable, "All requests are consistent with the store's revision order, and that order respects real time."},
	{NoInventedWrite, "Every change in the store comes from one request that was not rejected, and was applied once."},
	{Serializable, "A serializable read returns a state that existed, and never an older one than the member has returned since it " +
		"started."},
	{Watches, "A watcher receives every event under its prefix once, in order, unaltered and in whole revisions, even across reconnects."},
	{Leases, "A lease lasts for its TTL after each confirmed renewal. It then expires, and its keys are deleted."},
	{OneLeader, "Each term has at most one leader."},
	{ReplicasAgree, "All members hold the same history and the same keys."},
	{CrossCheck, "An independent checker (porcupine), which ignores revisions, also finds the sampled requests linearizable."},
	{OneLockHolder, "Once a client has acquired the lock, no fenced write of an earlier holder is accepted."},
	{ConstantSum, "A transfer between two keys takes effect completely or not at all, so every read of all keys finds the same sum."},
}

// most is how many violations of a promise are told in full.
const most = 5

// Result is a verdict.
type Result struct {
	// Violations are the promises broken, the most telling first, of each promise the first few.
	Violations []history.Violation
	// Checks are all promises, those that held too.
	Checks []report.Check
	Loss   Loss
}

// All judges a history. Equal histories get equal results, except that the cross-check gives up after a few seconds, and
// says so.
func All(h *history.History) Result {
	c := &checker{h: h, found: map[string][]history.Violation{}, total: map[string]int{}, looked: map[string]string{}}
	c.evidence, c.lacking = map[string]int{}, map[string]string{}
	c.store = newStore(c)
	c.told = newTold(h)
	c.index()
	c.receipts()
	c.writes()
	c.deletions()
	c.order()
	c.reads()
	c.serializable()
	c.watches()
	c.leases()
	c.leaders()
	c.replicas()
	c.crossCheck()
	c.lock()
	c.sums()
	r := Result{Loss: c.loss}
	for _, p := range promises {
		result, why := c.result(p.name)
		check := report.Check{Promise: p.name, Means: p.means, Result: result, Looked: c.looked[p.name]}
		switch result {
		case report.Broken:
			check.Violations, r.Violations = c.total[p.name], append(r.Violations, c.found[p.name]...)
		case report.Unknown, report.NotApplicable:
			check.NotChecked, check.Looked = true, "nothing: "+why
		}
		r.Checks = append(r.Checks, check)
	}
	return r
}

// result returns what the history shows about a guarantee, or why it shows nothing.
func (c *checker) result(promise string) (_ report.Result, why string) {
	switch missing := c.missingEvidence(promise); {
	case c.h.Etcd && promise == Leases:
		return report.NotApplicable, "etcd can confirm a renewal without a quorum, and reports a lease as expired before it deletes the keys"
	case c.h.Etcd && promise == OneLeader:
		return report.NotApplicable, "etcd's status can pair a new leader with an older term"
	case c.total[promise] > 0:
		return report.Broken, ""
	case missing == "" && c.evidence[promise] > 0:
		return report.Held, ""
	default:
		return report.Unknown, cmp.Or(missing, "the drill recorded no response that tests it")
	}
}

// missingEvidence says what the check of a guarantee needs and the history lacks, or returns "".
func (c *checker) missingEvidence(promise string) string {
	switch {
	case promise == CrossCheck && c.evidence[promise] == 0:
		return "porcupine decided no sample"
	case promise == OneLeader, promise == CrossCheck, promise == OneLockHolder, promise == ConstantSum: // these need no history of the store
	case !c.store.known:
		return "the store's history was not read"
	case c.store.compacted && c.store.base >= c.store.last:
		return "the store's history was compacted"
	case promise == NoLostWrite && c.compactedWrites > 0:
		return "the history was compacted or restored, so " + display.Several(c.compactedWrites, "acknowledged write", "acknowledged writes") +
			" cannot be verified"
	case promise == ReplicasAgree && len(c.h.Dumps) < len(c.h.Members):
		return fmt.Sprintf("only %d of %d members could be read", len(c.h.Dumps), len(c.h.Members))
	default:
		return c.lacking[promise]
	}
	return ""
}

// checker is one judgement as it goes on.
type checker struct {
	h     *history.History
	store *store
	told  *told
	// writers are the puts and swaps by the value they write, and took the revision at which the store took it, of those
	// that it took.
	writers map[string]*history.Op
	took    map[*history.Op]int64
	// changed are the requests that made the changes of the store, in its order; nil where a lease did, or nobody.
	changed []*history.Op
	byLease map[int64]*history.Lease
	// ends is the revision at which the keys of a lease were gone, and kept a key of those that have some in the end.
	ends map[int64]int64
	kept map[int64]history.Event
	// outages delay the expiry of leases, as faults do.
	outages []history.Fault

	found      map[string][]history.Violation
	total      map[string]int
	looked     map[string]string
	evidence   map[string]int    // the number of facts that were checked, by guarantee
	lacking    map[string]string // what a check has needed and not found, by guarantee
	loss       Loss
	rolledBack bool // the receipts show a loss
	// compactedWrites counts the acknowledged writes without a receipt from before the store's history begins. A restore that raises the
	// revision looks like a compaction, so they may be lost.
	compactedWrites int
}

// broken notes a violation. The request that it is about comes first among ops; nil ones are left out.
func (c *checker) broken(promise string, ops []*history.Op, events []history.Event, format string, args ...any) {
	c.total[promise]++
	if len(c.found[promise]) == most {
		return
	}
	c.found[promise] = append(c.found[promise], *violation(promise, ops, events, format, args...))
}

// look records how many facts a check has examined, and describes them.
func (c *checker) look(promise string, facts int, format string, args ...any) {
	c.evidence[promise] = facts
	c.looked[promise] = fmt.Sprintf(format, args...)
}

// index finds the writer of each value and the lease of each id.
func (c *checker) index() {
	c.writers, c.took = map[string]*history.Op{}, map[*history.Op]int64{}
	c.changed = make([]*history.Op, len(c.store.changes))
	for i := range c.h.Ops {
		if op := &c.h.Ops[i]; op.Kind == history.Put || op.Kind == history.Swap {
			c.writers[op.Value] = op
		}
	}
	c.byLease = map[int64]*history.Lease{}
	for i := range c.h.Leases {
		c.byLease[c.h.Leases[i].ID] = &c.h.Leases[i]
	}
}

// changes reports whether a request was answered as having changed the store.
func changes(op *history.Op) bool {
	return op.Outcome == history.OK && (op.Kind == history.Put || op.Kind.Writes() && op.Applied)
}

// linearizable reports whether an answer of the request promises to be up to date.
func linearizable(op *history.Op) bool { return op.Outcome == history.OK && op.Kind != history.Stale }

const forever = time.Duration(math.MaxInt64)

// violation makes one of the requests that there are, each once.
func violation(promise string, ops []*history.Op, events []history.Event, format string, args ...any) *history.Violation {
	v := &history.Violation{Promise: promise, Text: fmt.Sprintf(format, args...), Events: events}
	for _, op := range ops {
		if op != nil && !slices.ContainsFunc(v.Ops, func(o history.Op) bool { return o.ID == op.ID }) {
			v.Ops = append(v.Ops, *op)
		}
	}
	return v
}
