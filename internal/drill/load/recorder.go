package load

import (
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Recorder collects a history from many goroutines.
type Recorder struct {
	begin time.Time

	mu      sync.Mutex
	h       *history.History
	ids     int
	gaveUp  int
	watches []*history.Watch // those of the history, each in a place of its own: the witness knows them by it
	totals  Totals
	witness Witness

	abandoned   []int // places of leases
	connections map[net.Addr]int
	interned    map[string]string // keys and errors, which repeat
}

// Witness looks at what is recorded as it comes, one call at a time, in about the order in which it happened.
type Witness interface {
	Op(*history.Op)
	// Batch is one response to the connection of a watcher.
	Batch(*history.Watch, history.Batch)
	Closed(*history.Watch)
	Poll(history.Poll)
}

// Totals count what has been recorded so far, for all members together and for each.
type Totals struct {
	Writes, Reads, Errors int
	// LastNoSpace is when a write was last rejected for lack of space.
	LastNoSpace time.Duration
	// LastWrite is when a write was acknowledged last.
	LastWrite time.Duration
	// LongestGap is the longest time between two acknowledged writes.
	LongestGap time.Duration
	Members    map[string]MemberTotals

	Transactions TransactionTotals
}

// Requests is how many requests the history has.
func (t Totals) Requests() int { return t.Writes + t.Reads + t.Errors + t.Transactions.all }

// TransactionTotals count [history.History.Transactions].
type TransactionTotals struct {
	all, holders, audits int
	token                int64 // of the last accepted fenced write
}

// AreEvidence reports whether two holders of the lock have written, and a read has seen a transfer.
func (t TransactionTotals) AreEvidence() bool { return t.holders > 1 && t.audits > 0 }

// MemberTotals is what clients of one member got.
type MemberTotals struct {
	OK, Errors           int
	LastWrite, LastError time.Duration
}

// NewRecorder begins a history of members' names at a revision; times count from now on.
func NewRecorder(prefix string, members []string, first int64, w Witness) *Recorder {
	return &Recorder{
		begin: time.Now(), witness: w, connections: map[net.Addr]int{}, interned: map[string]string{},
		h:      &history.History{Prefix: prefix, Members: members, First: first},
		totals: Totals{Members: map[string]MemberTotals{}},
	}
}

// Now is the time since the beginning.
func (r *Recorder) Now() time.Duration { return time.Since(r.begin) }

// First is the revision before the first request.
func (r *Recorder) First() int64 { return r.h.First } // never changes

// Begin starts a request: it gets its id, and its time last, so that nothing of the request happened before.
func (r *Recorder) Begin(op *history.Op) {
	r.mu.Lock()
	r.ids++
	op.ID = r.ids
	r.mu.Unlock()
	op.Begin = r.Now()
}

// End adds a request whose outcome and answer are filled in.
func (r *Recorder) End(op *history.Op) {
	op.End = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	op.Key, op.Error = r.intern(op.Key), r.intern(op.Error)
	r.h.Ops = append(r.h.Ops, *op)
	m := r.totals.Members[op.Member]
	switch {
	case op.Outcome != history.OK:
		r.totals.Errors++
		m.Errors, m.LastError = m.Errors+1, op.End
		if strings.Contains(op.Error, rpctypes.ErrNoSpace.Error()) {
			r.totals.LastNoSpace = op.End
		}
	case op.Kind.Writes():
		r.totals.Writes++
		m.OK++
		if last := r.totals.LastWrite; last > 0 {
			r.totals.LongestGap = max(r.totals.LongestGap, op.End-last)
		}
		r.totals.LastWrite, m.LastWrite = max(r.totals.LastWrite, op.End), op.End
	default:
		r.totals.Reads++
		m.OK++
	}
	r.totals.Members[op.Member] = m
	if r.witness != nil {
		r.witness.Op(&r.h.Ops[len(r.h.Ops)-1])
	}
}

// EndTransaction is like End, for a request of [history.History.Transactions].
func (r *Recorder) EndTransaction(op *history.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	op.End, op.Key, op.Error = r.Now(), r.intern(op.Key), r.intern(op.Error)
	r.h.Transactions = append(r.h.Transactions, *op)
	t := &r.totals.Transactions
	t.all++
	if op.Kind == history.Fenced && op.Applied && op.Expected != t.token {
		t.holders, t.token = t.holders+1, op.Expected
	}
	if op.Kind == history.Audit && op.ModRevision != 0 {
		t.audits++
	}
}

func (r *Recorder) intern(s string) string {
	if _, ok := r.interned[s]; !ok {
		r.interned[s] = s
	}
	return r.interned[s]
}

// connection numbers a connection by its local address. That is a pointer, so a connection that reuses a port gets a new number.
func (r *Recorder) connection(local net.Addr) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.connections[local] == 0 {
		r.connections[local] = len(r.connections) + 1
	}
	return r.connections[local]
}

// Totals returns the counts so far.
func (r *Recorder) Totals() Totals {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.totals
	t.Members = maps.Clone(t.Members)
	return t
}

// GaveUp is how many requests failed on one member after the other for as long as a client tries.
func (r *Recorder) GaveUp() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gaveUp
}

func (r *Recorder) failed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gaveUp++
}

// Open adds a watcher's connection. Its place is for Batch and Closed.
func (r *Recorder) Open(w history.Watch) (place int) {
	w.Begin = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = append(r.watches, &w)
	return len(r.watches) - 1
}

// Batch adds a response to a watcher.
func (r *Recorder) Batch(place int, b history.Batch) {
	b.At = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, e := range b.Events {
		b.Events[i].At, b.Events[i].Key = b.At, r.intern(e.Key)
	}
	w := r.watches[place]
	w.Batches = append(w.Batches, b)
	if r.witness != nil {
		r.witness.Batch(w, b)
	}
}

// Closed says why a watcher's connection ended; "" when the drill ended it.
func (r *Recorder) Closed(place int, reason string) {
	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[place]
	w.End, w.Error = now, r.intern(reason)
	if r.witness != nil {
		r.witness.Closed(w)
	}
}

// leftBehind marks the last connection of a watcher that the drill has stopped waiting for.
func (r *Recorder) leftBehind(place int, silentSince time.Duration, current []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[place]
	wasOpen := w.Begin <= silentSince && w.End == 0
	w.Behind, w.Stalled = true, wasOpen && slices.Contains(current, w.Member)
}

// Lease adds a lease that was granted.
func (r *Recorder) Lease(l history.Lease) (place int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Leases = append(r.h.Leases, l)
	return len(r.h.Leases) - 1
}

// Renewal adds an attempt to keep a lease alive.
func (r *Recorder) Renewal(place int, n history.Renewal) {
	n.End = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Leases[place].Renewals = append(r.h.Leases[place].Renewals, n)
}

// Poll adds a look at a member.
func (r *Recorder) Poll(p history.Poll) {
	p.At = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Polls = append(r.h.Polls, p)
	if r.witness != nil {
		r.witness.Poll(p)
	}
}

// Look returns the newest polls, by member: the last one of each.
func (r *Recorder) Look() map[string]history.Poll {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := make(map[string]history.Poll, len(r.h.Members))
	for i := len(r.h.Polls) - 1; i >= 0 && len(latest) < len(r.h.Members); i-- {
		if p := r.h.Polls[i]; latest[p.Member].Member == "" {
			latest[p.Member] = p
		}
	}
	return latest
}

// Edit changes the rest of the history: faults, and what is read in the end.
func (r *Recorder) Edit(f func(*history.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.h)
}

// History returns it all, in the end: nobody records any more.
func (r *Recorder) History() *history.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Watches = make([]history.Watch, 0, len(r.watches))
	for _, w := range r.watches {
		r.h.Watches = append(r.h.Watches, *w)
	}
	return r.h
}
