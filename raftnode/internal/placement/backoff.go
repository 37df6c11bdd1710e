package placement

import (
	"slices"
	"time"
)

const (
	lossMemory    = time.Hour
	gaveWayMemory = 10 * time.Minute
	maxBackoff    = 5
	// gaveWay stands in a loss for this member, when it has tried to end its own term.
	gaveWay = 0
)

// waitingUnits has the waiting period of a candidate, by the number of its recent losses.
var waitingUnits = [...]time.Duration{5, 30, 300, 1800}

// loss records that a member has lost a term, or with term 0, that it has failed to take over. Every member keeps its own list, so a member
// that crashes cannot reset its waiting period.
type loss struct {
	member, term uint64
	at           time.Duration
	resigned     bool
}

// lost records a loss, unless a drill may have caused it.
func (p *Policy) lost(now time.Duration, member, term uint64) {
	if p.drilled {
		return
	}
	resigned := member != gaveWay && term != 0 && term == p.state.ResignedTerm
	p.losses = slices.DeleteFunc(p.losses, func(x loss) bool { return now-x.at > lossMemory })
	p.losses = append(p.losses, loss{member: member, term: term, at: now, resigned: resigned})
}

// forgive removes the losses of a term that ended without a real fault.
func (p *Policy) forgive(term uint64) {
	p.losses = slices.DeleteFunc(p.losses, func(x loss) bool { return x.term == term && term != 0 })
}

func (p *Policy) countLosses(member uint64, since time.Duration) (count int) {
	for _, x := range p.losses {
		if x.member == member && x.at >= since {
			count++
		}
	}
	return count
}

// wait returns for how long a member has to be a candidate.
func (p *Policy) wait(now time.Duration, member uint64) time.Duration {
	return waitingUnits[min(p.countLosses(member, now-lossMemory), len(waitingUnits)-1)] * p.peers.Unit()
}

// GaveWay records that this member tries to end its term because of a fault.
func (p *Policy) GaveWay(now time.Duration) { p.lost(now, gaveWay, p.term) }

// Backoff returns how often this member has recently given way.
func (p *Policy) Backoff(now time.Duration) int {
	return min(p.countLosses(gaveWay, now-gaveWayMemory), maxBackoff)
}

// ResignationBackoff is like Backoff, but also grows with every second resignation of another member. Voters take turns after
// resignations, so a fault that they all share would otherwise cause more elections in a larger cluster.
func (p *Policy) ResignationBackoff(now time.Duration) int {
	return max(p.Backoff(now), min(len(p.resigners(now))/2, maxBackoff))
}

// resigners returns the leaders that have recently resigned, once for each term, and the latest one last.
func (p *Policy) resigners(now time.Duration) (members []uint64) {
	for _, x := range p.losses {
		if x.resigned && now-x.at <= gaveWayMemory {
			members = append(members, x.member)
		}
	}
	return members
}

// Failed records that a target has not taken over. All waiting periods start again, because the attempt has paused writes.
func (p *Policy) Failed(now time.Duration, target uint64) {
	p.lost(now, target, 0)
	p.candidates, p.yieldedTerm = nil, 0
}
