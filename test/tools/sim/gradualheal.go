package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// gradualHeals end partitions link by link, so that some members hear of a new leader long before others do.
type gradualHeals struct{ noFault }

const linksHealedSingly = "links that healed one by one"

func (gradualHeals) draw(rng *rand.Rand, o *Options) { o.HealLinkByLink = rng.IntN(2) == 0 }

func (gradualHeals) floors() []floor { return []floor{faultFloor(47, linksHealedSingly, 10_000)} }

// healLinkByLink restores the links of one node in random order, and after a longer wait the next node's links. It returns the time
// until the last link is restored.
func (n *network) healLinkByLink(first *node) (took time.Duration) {
	var start time.Duration
	planned := map[link]bool{}
	for _, next := range slices.Insert(shuffled(n.rng, n.w.nodes), 0, first) {
		for _, l := range n.linksOf(next) {
			if !n.cut[l] || planned[l] {
				continue
			}
			planned[l] = true
			at := start + uniform(n.rng, time.Millisecond, electionTimeout/4)
			took = max(took, at)
			n.w.whileFaulty(at, func() {
				n.w.count.Faults[linksHealedSingly]++
				n.w.trace.event(n.w.queue.now, l.from, "link heals", l.to)
				delete(n.cut, l)
			})
		}
		if took > start {
			start = took + uniform(n.rng, 0, 2*electionTimeout)
		}
	}
	return took
}
