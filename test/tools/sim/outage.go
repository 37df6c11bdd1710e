package sim

import (
	"math/rand/v2"
	"time"
)

// outages check both halves of the rule for leases: time without a quorum does not count, and the time between elections does.
type outages struct {
	noFault
	length    time.Duration // of a cut of all links
	elections bool
}

const (
	outagesSurvived  = "leases that outlived a loss of quorum"
	electionsExpired = "leases that expired under repeated elections"

	outageLeaseTTL = 6 * time.Second
	// outageNotice is how long the lease clocks may go on after a cut.
	outageNotice = electionTimeout / 2
	// shortOutage leaves time for a few elections within the request timeout.
	shortOutage = 2500 * time.Millisecond
)

func (f *outages) draw(rng *rand.Rand, o *Options) {
	switch kind := rng.IntN(12); {
	case o.Nodes == 1:
	case kind == 0:
		f.length = shortOutage - time.Duration(rng.Int64N(int64(electionTimeout)))
	case kind == 1:
		f.length = outageLeaseTTL/2 + time.Duration(rng.Int64N(int64(2*outageLeaseTTL)))
	case kind == 2:
		f.elections = true
	}
}

func (*outages) floors() []floor {
	return []floor{
		{41, outagesSurvived, 300, func(c *Counts) int { return c.Faults[outagesSurvived] }},
		{41, electionsExpired, 150, func(c *Counts) int { return c.Faults[electionsExpired] }},
	}
}

func (f *outages) trial(w *world) {
	if f.length == 0 && !f.elections || len(w.nodes) == 1 {
		return
	}
	w.net.constant = time.Millisecond // an election takes unbounded time with random delays
	if f.elections {
		electionsTrial(w)
	} else {
		f.cutTrial(w)
	}
	w.net.constant = 0
	w.hold.check.healed = w.queue.now
}

// cutTrial cuts all links. The leaseChecker then verifies that no lease was charged for that time. A keep-alive must outlast a short cut.
func (f *outages) cutTrial(w *world) {
	kept, abandoned := appliedLease(w, "waiting holder", outageLeaseTTL), appliedLease(w, "absent holder", outageLeaseTTL)
	w.wait(electionTimeout)
	if w.failure != "" {
		return
	}
	w.trace.event(w.queue.now, 0, "trial: no quorum", uint64(f.length))
	for _, n := range w.nodes {
		w.net.isolate(n)
	}
	w.idle.periods = append(w.idle.periods, period{w.queue.now + w.onSlowClock(outageNotice), w.queue.now + f.length})
	open := 0
	if f.length <= shortOutage {
		for _, n := range w.nodes {
			open++
			mustRenew(n, kept, requestLimit, func() { open-- })
		}
	}
	w.wait(f.length)
	w.net.heal()
	w.within(outageLeaseTTL+leaseSlack, func() bool { return open == 0 && abandoned.gone }, "quorum is back, and a lease did not expire")
	w.count.Faults[outagesSurvived]++
}

// electionsTrial isolates each leader after a term that is much shorter than a lease's TTL. A member that returns from isolation has
// missed one term, and the next leader may adopt its deadline. So at least every other term must count. If that member has to install
// a snapshot, it assumes the full TTL (decision 5), and the count starts again, up to maxRestarts times.
func electionsTrial(w *world) {
	const term, maxRestarts = outageLeaseTTL / 4, 4
	abandoned := appliedLease(w, "absent holder", outageLeaseTTL)
	w.trace.event(w.queue.now, 0, "trial: repeated elections")
	var isolated, lead *node
	elected := func() bool {
		for _, lead = range w.nodes {
			if lead != isolated && lead.stat.Leader == lead.id {
				return true
			}
		}
		return false
	}
	installed, restarts := w.snapshotsInstalled(), 0
	for terms := 0; w.failure == "" && !abandoned.gone; terms++ {
		if now := w.snapshotsInstalled(); now != installed && restarts < maxRestarts {
			installed, restarts, terms = now, restarts+1, 0
		}
		if terms > 2*int(w.onSlowClock(outageLeaseTTL)/term)+2 {
			w.violation("lease %d of %v still lives after %d terms of %v", abandoned.id, abandoned.ttl, terms, term)
		}
		w.within(progressLimit, elected, "no leader was elected")
		w.wait(term)
		w.net.heal()
		if isolated = lead; !abandoned.gone {
			w.net.isolate(isolated)
		}
	}
	w.count.Faults[electionsExpired]++
	w.within(progressLimit, func() bool { return w.leaderNode() != nil }, "no leader that all follow")
}

func (w *world) snapshotsInstalled() (count uint64) {
	for _, n := range w.nodes {
		count += n.stat.SnapshotsInstalled
	}
	return count
}
