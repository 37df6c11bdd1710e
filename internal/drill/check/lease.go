package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// ExpirySlack is what may come on top of a time to live: an election, its survey of leases, and a round in the log.
const ExpirySlack = 10 * time.Second

// leases holds what members said of leases, and what became of their keys, against what was promised. That a deletion is
// no lease's end, or one that came too soon, is for deletions.
func (c *checker) leases() {
	c.outages = c.findOutages()
	renewals, expiries := 0, 0
	for i := range c.h.Leases {
		l := &c.h.Leases[i]
		renewals += len(l.Renewals)
		if c.ends[l.ID] != 0 || l.Expired != 0 {
			expiries++
		} else if l.Awaited {
			c.lacking[Leases] = fmt.Sprintf("the abandoned lease %x had not expired at the end of the drill", l.ID)
		}
		gone, said := c.gone(l)
		if !c.store.known {
			continue
		}
		if said && c.outlived(l, gone.End) {
			continue
		}
		c.late(l)
	}
	if expiries == 0 {
		c.lacking[Leases] = "no lease expired during the drill"
	}
	c.look(Leases, expiries, "%s leases with %s renewals; %s expired", display.Whole(len(c.h.Leases)), display.Whole(renewals),
		display.Whole(expiries))
}

// gone is the first answer that there is no such lease. It must not come too soon.
func (c *checker) gone(l *history.Lease) (first history.Renewal, said bool) {
	for _, r := range l.Renewals {
		if r.Gone && (!said || r.End < first.End) {
			first, said = r, true
		}
	}
	if sure := confirmed(l); said && first.End < sure+least(l.TTL) {
		put, events := c.attached(l)
		c.broken(Leases, []*history.Op{put}, events,
			"%s reported at %s that lease %x with TTL %s does not exist; a grant or renewal sent at %s was confirmed, so the lease had "+
				"to last until at least %s",
			first.Member, seconds(first.End), l.ID, seconds(l.TTL), seconds(sure), seconds(sure+least(l.TTL)))
	}
	return first, said
}

// outlived finds keys of a lease that were there after a member had said that it is gone.
func (c *checker) outlived(l *history.Lease, gone time.Duration) bool {
	p, ok := c.there(l)
	if !ok || p.at <= gone {
		return false
	}
	put, events := c.attached(l)
	c.broken(Leases, []*history.Op{put, p.op}, events,
		"a member reported at %s that lease %x does not exist, but its keys still existed when this request began: %s", seconds(gone), l.ID,
		answered(p.op))
	return true
}

// there is the latest proof that keys of a lease were there: an answer of before they went, or, of keys that never did, of
// before the end of the store's history.
func (c *checker) there(l *history.Lease) (proof, bool) {
	if _, ok := c.kept[l.ID]; ok {
		return c.told.notYet(c.h.Last + 1)
	}
	return c.told.notYet(c.ends[l.ID])
}

// late finds a lease that nobody renewed, and that kept its keys for too long.
func (c *checker) late(l *history.Lease) {
	due := c.due(l)
	if p, ok := c.there(l); ok && p.at > due {
		put, events := c.attached(l)
		c.broken(Leases, []*history.Op{put, p.op}, events,
			"lease %x with TTL %s had to expire by %s, but its keys still existed when this request began: %s",
			l.ID, seconds(l.TTL), seconds(due),
			answered(p.op))
	}
}

// findOutages returns the long periods in which all writes failed. A lease cannot expire then, even if the drill knows of no fault.
func (c *checker) findOutages() (outages []history.Fault) {
	var lastWrite, lastFailure time.Duration
	for i := range c.h.Ops {
		switch op := &c.h.Ops[i]; {
		case !op.Kind.Writes():
		case op.Outcome != history.OK:
			lastFailure = op.End
		default:
			if lastFailure-lastWrite > ExpirySlack/2 {
				outages = append(outages, history.Fault{At: lastWrite, Until: op.End})
			}
			lastWrite = op.End
		}
	}
	return outages
}

// due is when a lease has to be over: its time to live, and the slack, after the last try to renew it; or after a fault
// that came before, because new leaders give leases their whole time again.
func (c *checker) due(l *history.Lease) time.Duration {
	last := l.Granted
	for _, r := range l.Renewals {
		if !r.Gone {
			last = max(last, r.End)
		}
	}
	faults := slices.Concat(c.h.Faults, c.outages)
	slices.SortStableFunc(faults, func(a, b history.Fault) int { return cmp.Compare(a.At, b.At) })
	for _, f := range faults {
		if f.At > last+l.TTL+ExpirySlack {
			break
		}
		if f.Until == 0 {
			return forever
		}
		last = max(last, f.Until)
	}
	return last + l.TTL + ExpirySlack
}

// attached is the put that attached a lease's last key, with its change and its deletion.
func (c *checker) attached(l *history.Lease) (*history.Op, []history.Event) {
	e, ok := c.kept[l.ID]
	if !ok {
		for i := c.store.from(c.ends[l.ID]); i < len(c.store.changes) && c.store.changes[i].Revision == c.ends[l.ID]; i++ {
			gone := c.store.changes[i]
			if old, found, _ := c.store.at(gone.Key, gone.Revision-1); found && old.Lease == l.ID {
				return c.maker(old), []history.Event{old, gone}
			}
		}
		return nil, nil
	}
	return c.maker(e), []history.Event{e}
}

// attachments follows which keys have which lease. The end of a lease is the last revision at which one of its keys was
// deleted, if none is attached later and none remains: nothing can be attached to a lease that has ended.
func (c *checker) attachments() {
	attached := map[string]history.Event{}
	keys := map[int64]int{}
	c.ends, c.kept = map[int64]int64{}, map[int64]history.Event{}
	for _, e := range c.store.changes {
		if old := attached[e.Key]; old.Lease != 0 {
			keys[old.Lease]--
			if e.Deleted && keys[old.Lease] == 0 {
				c.ends[old.Lease] = e.Revision
			}
			delete(attached, e.Key)
		}
		if e.Lease != 0 && !e.Deleted {
			attached[e.Key] = e
			keys[e.Lease]++
			delete(c.ends, e.Lease)
		}
	}
	for _, e := range attached {
		if old, ok := c.kept[e.Lease]; !ok || e.Revision < old.Revision {
			c.kept[e.Lease] = e
		}
	}
}

// early tells whether a lease is proven to have ended too soon, if it ended at a revision.
func (c *checker) early(id, revision int64) bool {
	l := c.byLease[id]
	gone, ok := c.told.first(revision)
	return l == nil || ok && gone.at < confirmed(l)+least(l.TTL)
}

// confirmed is the moment from which a lease's time to live was promised last: the beginning of the latest request, grant
// or renewal, that was confirmed. The server may have counted from any moment until the answer, but from no earlier one.
func confirmed(l *history.Lease) time.Duration {
	sure := l.Asked
	for _, r := range l.Renewals {
		if r.Confirmed {
			sure = max(sure, r.Begin)
		}
	}
	return sure
}

// least is how long a time to live lasts by our clock, when the member's is as much faster as two clocks may be that are
// slewed by NTP, each by 500 ppm at most.
func least(ttl time.Duration) time.Duration { return ttl - ttl/1000 }
