package check

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// writes holds the store's changes and the requests that write against each other, in both directions. Deletions, which
// have no value to be known by, are traced back by deletions.
func (c *checker) writes() {
	c.unique()
	if !c.store.known {
		return
	}
	for i := range c.store.changes {
		if !c.store.changes[i].Deleted {
			c.origin(i)
		}
	}
	c.single()
	acknowledged, unknown, done := 0, 0, 0
	for i := range c.h.Ops {
		op := &c.h.Ops[i]
		_, took := c.took[op]
		compacted := changes(op) && c.store.compacted && op.Revision <= c.store.base
		switch {
		case compacted && c.hasReceipt(op):
			acknowledged++
		case compacted:
			c.compactedWrites++
		case changes(op):
			acknowledged++
			c.survived(op)
		case op.Outcome == history.Unknown && op.Kind.Writes():
			unknown++
			if took {
				done++
			}
		}
		if took && op.Kind == history.Swap {
			c.compared(op)
		}
	}
	c.look(NoLostWrite, acknowledged, "%s acknowledged writes, and the final state of %d members", display.Whole(acknowledged), len(c.h.Dumps))
	c.look(NoInventedWrite, len(c.store.changes), "%s changes in the store, of which %s are writes whose client received no response",
		display.Whole(len(c.store.changes)), display.Whole(done))
}

// origin finds out who made a change with a value.
func (c *checker) origin(i int) {
	e := c.store.changes[i]
	op := c.writers[e.Value]
	at := []history.Event{e}
	if op == nil || op.Key != e.Key {
		c.broken(NoInventedWrite, []*history.Op{op}, at, "the store's history has the %s, which no client requested", change(e))
		return
	}
	if first, twice := c.took[op]; twice {
		if p := c.store.place(op.Key, first); p >= 0 {
			at = append(at, c.store.changes[p])
		}
		c.broken(NoInventedWrite, []*history.Op{op}, at, "%s took effect twice, at revision %d and at %d", request(op), first,
			e.Revision)
		return
	}
	c.took[op], c.changed[i] = e.Revision, op
	switch {
	case c.h.Etcd && strings.Contains(op.Error, "database space exceeded"): // etcd applies the write that exceeds its quota
	case op.Outcome == history.Refused:
		c.broken(NoInventedWrite, []*history.Op{op}, at, "%s was refused (%s), but took effect at revision %d", request(op),
			op.Error, e.Revision)
	case op.Outcome == history.OK && !changes(op):
		c.broken(NoInventedWrite, []*history.Op{op}, at, "%s was reported as not applied at revision %d, but took effect at revision %d",
			request(op), op.Revision, e.Revision)
	case op.Lease != e.Lease:
		c.broken(Linearizable, []*history.Op{op}, at, "%s has lease %x in the store, but was put with lease %x", request(op), e.Lease,
			op.Lease)
	}
}

// survived finds an acknowledged write in the store's history.
func (c *checker) survived(op *history.Op) {
	s := c.store
	var there []history.Event
	p := s.place(op.Key, op.Revision)
	if p >= 0 {
		there = s.changes[p : p+1]
	}
	if op.Kind == history.Delete {
		if p < 0 || !there[0].Deleted {
			c.notInHistory(op, there, "the store's history has no deletion of the key at that revision")
		} else if c.changed[p] == nil {
			c.changed[p], c.took[op] = op, op.Revision
		}
		return
	}
	switch took, ok := c.took[op]; {
	case !ok:
		c.notInHistory(op, there, "the store's history has no such change")
	case took != op.Revision:
		c.broken(Linearizable, []*history.Op{op}, []history.Event{s.changes[s.place(op.Key, took)]},
			"%s, but in the store's history it took effect at revision %d", answered(op), took)
	}
}

// compared holds a swap that took effect against what was there before.
func (c *checker) compared(op *history.Op) {
	took := c.took[op]
	old, found, known := c.store.at(op.Key, took-1)
	mod := int64(0)
	if found {
		mod = old.Revision
	}
	if known && mod != op.Expected {
		c.broken(Linearizable, []*history.Op{op, c.maker(old)}, shown(old, found),
			"%s took effect at revision %d, when the key's revision was %d", request(op), took, mod)
	}
}

// unique finds two writes that were acknowledged at one revision.
func (c *checker) unique() {
	var ops []*history.Op
	for i := range c.h.Ops {
		if changes(&c.h.Ops[i]) {
			ops = append(ops, &c.h.Ops[i])
		}
	}
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.Revision, b.Revision) })
	for i := 1; i < len(ops); i++ {
		if ops[i].Revision == ops[i-1].Revision {
			c.broken(Linearizable, []*history.Op{ops[i-1], ops[i]}, nil, "%s, and %s: a revision must belong to a single request",
				answered(ops[i-1]), answered(ops[i]))
		}
	}
}

// single finds a value that shares its revision: only the end of a lease changes several keys at once, and deletes them.
func (c *checker) single() {
	all := c.store.changes
	for i := 1; i < len(all); i++ {
		if all[i].Revision == all[i-1].Revision && !(all[i].Deleted && all[i-1].Deleted) {
			c.broken(Linearizable, []*history.Op{c.changed[i-1], c.changed[i]}, all[i-1:i+1],
				"revision %d holds the %s and the %s: a revision must belong to a single request", all[i].Revision, change(all[i-1]),
				change(all[i]))
		}
	}
}

// maker is the request that made a change, nil if none is known.
func (c *checker) maker(e history.Event) *history.Op {
	if p := c.store.place(e.Key, e.Revision); p >= 0 {
		return c.changed[p]
	}
	return nil
}

// shown is what a violation shows of what was there.
func shown(e history.Event, found bool) []history.Event {
	if !found {
		return nil
	}
	return []history.Event{e}
}
