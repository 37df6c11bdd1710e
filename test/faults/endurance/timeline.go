package endurance

import (
	"slices"
	"time"
)

type period struct{ from, to time.Time }

func (p period) length() time.Duration      { return p.to.Sub(p.from) }
func (p period) contains(at time.Time) bool { return p.overlaps(period{at, at}) }
func (p period) overlaps(q period) bool     { return !p.to.Before(q.from) && !q.to.Before(p.from) }
func (p period) String() string             { return clock(p.from) + " to " + clock(p.to) }

func clock(at time.Time) string { return at.UTC().Format("15:04:05.000") }

// occurrence is an event as it has happened.
type occurrence struct {
	event
	active     period    // from the start until the test had removed the fault
	recovered  time.Time // when all services were next found healthy
	lostQuorum bool      // by the test's design
}

func (o occurrence) disturbed() period { return period{o.active.from, o.recovered} }

type timeline []occurrence

func (t timeline) lostQuorumDuring(p period) bool {
	return slices.ContainsFunc(t, func(o occurrence) bool { return o.lostQuorum && o.disturbed().overlaps(p) })
}

func (t timeline) count(matches func(occurrence) bool) (n int) {
	for _, o := range t {
		if matches(o) {
			n++
		}
	}
	return n
}
