package sim

import (
	"math/rand/v2"
	"time"
)

// longSyncs slow down every WAL write and every commit of the state file for several seconds, on one node or on all. A sync can take
// longer than the election timeout. The cluster need not make progress then, so the fault ends with the first phase.
type longSyncs struct {
	noFault
	every time.Duration
}

const (
	syncsBelowTimeout  = "long syncs below the election timeout"
	syncsBeyondTimeout = "long syncs beyond the election timeout"
)

// slowPeriod is the time that each sync of a node takes until a given moment.
type slowPeriod struct{ each, until time.Duration }

func (f *longSyncs) draw(rng *rand.Rand, _ *Options) {
	if rng.IntN(5) == 0 {
		f.every = uniform(rng, 5*time.Second, 20*time.Second)
	}
}

func (*longSyncs) floors() []floor {
	return []floor{faultFloor(44, syncsBelowTimeout, 5_000), faultFloor(44, syncsBeyondTimeout, 2_000)}
}

func (f *longSyncs) plan(w *world) {
	w.every(f.every, func() {
		longest := pick(w.rng, []time.Duration{electionTimeout / 2, 5 * electionTimeout / 2})
		until := min(w.queue.now+uniform(w.rng, 2*time.Second, 15*time.Second), w.opt.Faulty)
		all, one := w.rng.IntN(3) == 0, pick(w.rng, w.nodes)
		for _, n := range w.nodes {
			if all || n == one {
				n.slowSyncs = slowPeriod{uniform(w.rng, longest/5, longest), until}
				w.trace.event(w.queue.now, n.id, "long syncs", uint64(n.slowSyncs.each), uint64(until))
			}
		}
	})
}

// syncDelay returns the additional time of a sync that begins at start.
func (n *node) syncDelay(start time.Duration) time.Duration {
	d := max(0, min(n.slowSyncs.each, n.slowSyncs.until-start))
	if d > electionTimeout {
		n.w.count.Faults[syncsBeyondTimeout]++
	} else if d > 0 {
		n.w.count.Faults[syncsBelowTimeout]++
	}
	return d
}
