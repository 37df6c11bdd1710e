package leases

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/ordered"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// Table has the leases of a state that was opened, for [Lessor.AdoptTable]. Building it takes time in proportion to their number, so
// that is done off the loop.
type Table struct {
	leases ordered.Map[int64, *leased]
}

// NewTable returns a table of these leases. It may be called from any goroutine.
func NewTable(list []lease.Lease) *Table {
	t := &Table{leases: ordered.NewMap[int64, *leased]()}
	for _, g := range list {
		t.leases.Set(g.ID, newLeased(g))
	}
	return t
}

func newLeased(g lease.Lease) *leased {
	return &leased{id: g.ID, ttl: time.Duration(g.TTL) * time.Second}
}

// restart is the last time that all deadlines became assumed. It takes effect lazily: on a lease when it is next read, and on the others
// in a sweep of one page per turn.
type restart struct {
	epoch uint64 // a lease with another epoch has not been restarted yet
	// full is the last epoch in which all leases also got their full time to live again, counted from at.
	full    uint64
	at      time.Duration
	assumed uint64 // see leased
	// sweeping is set until the sweep is complete. next is the id at which it continues.
	sweeping bool
	next     int64
}

// Adopt is AdoptTable for a list of leases.
func (l *Lessor) Adopt(list []lease.Lease) { l.AdoptTable(NewTable(list)) }

// AdoptTable takes over the leases of a state that was opened, and owns t from then on. Earlier renewals are forgotten, also for leases
// with the same id as before: the id may have been reused.
func (l *Lessor) AdoptTable(t *Table) {
	l.table = t.leases
	l.assumed.Clear()
	if d := l.lead; d != nil {
		d.expiry.Clear()
		for _, counter := range slices.Sorted(maps.Keys(d.proposed)) { // these revocations may still be committed
			old := d.proposed[counter]
			if e, ok := l.table.Lookup(old.id); ok {
				e.expiring, d.proposed[counter] = true, e
			}
			d.waiting, old.held = append(d.waiting, old.held...), nil
		}
	}
	l.restartAll()
	for _, id := range slices.Sorted(maps.Keys(l.cfg.Checkpoints)) {
		if e, ok := l.get(id); ok {
			e.deadline = min(e.deadline, later(l.Now(), time.Duration(min(l.cfg.Checkpoints[id], lease.MaxTTL))*time.Second))
		}
	}
	l.cfg.Checkpoints = nil
}

func (l *Lessor) restartAll() {
	l.restart.full, l.restart.at = l.restart.epoch+1, l.Now()
	l.assumeAll()
}

// assumeAll marks all deadlines as assumed, so that the leader corrects them. On the leader itself, they count as real.
func (l *Lessor) assumeAll() {
	r := &l.restart
	r.epoch, r.assumed, r.sweeping, r.next = r.epoch+1, l.surveys+1, true, math.MinInt64
	if l.lead != nil {
		r.assumed = 0 // or the survey would prefer responses that are older than a renewal which this leader has confirmed
	}
	l.sweep()
}

// sweep applies the last restart to the next page of leases.
func (l *Lessor) sweep() {
	r := &l.restart
	if !r.sweeping {
		return
	}
	if r.next, r.sweeping = l.page(r.next, func(*leased) {}); r.sweeping {
		l.host.Schedule()
	}
}

// refresh applies the last restart to a lease, once.
func (l *Lessor) refresh(e *leased) {
	if r := &l.restart; e.epoch != r.epoch {
		if e.epoch < r.full {
			e.deadline = later(r.at, e.ttl)
		}
		l.certain(e)
		if e.epoch, e.assumed = r.epoch, r.assumed; e.assumed != 0 {
			l.assumed.Insert(e.id)
		}
		l.enqueue(e)
	}
}

// get returns a lease with its current deadline.
func (l *Lessor) get(id int64) (*leased, bool) {
	e, ok := l.table.Lookup(id)
	if ok {
		l.refresh(e)
	}
	return e, ok
}

// page calls f for up to maxAsked leases, in order of ids and starting at from. If there are more, next is the id of the first of them.
func (l *Lessor) page(from int64, f func(*leased)) (next int64, more bool) {
	count := 0
	for id, e := range l.table.Ascend(from) {
		if count == maxAsked {
			return id, true
		}
		count++
		l.refresh(e)
		f(e)
	}
	return 0, false
}

// Page calls f for a bounded number of leases, in order of ids and starting at from. If there are more, the next page starts at next.
func (l *Lessor) Page(from int64, f func(id, ttl int64, remaining time.Duration)) (next int64, more bool) {
	now := l.Now()
	return l.page(from, func(e *leased) { f(e.id, int64(e.ttl/time.Second), max(0, e.deadline-now)) })
}

// Each calls f for every lease, in order of ids. Unlike Page, it occupies the loop for as long as that takes.
func (l *Lessor) Each(f func(id, ttl int64, remaining time.Duration)) {
	for next, more := int64(math.MinInt64), true; more; {
		next, more = l.Page(next, f)
	}
}
