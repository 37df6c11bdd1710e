package sim

import "math/rand/v2"

// randomPriorities give each process that starts in the first phase a random leader priority, so that leadership moves during the
// other faults.
type randomPriorities struct{ noFault }

const startsWithPriority = "starts with a random leader priority"

func (randomPriorities) draw(rng *rand.Rand, o *Options) { o.Priorities = rng.IntN(6) == 0 }

func (randomPriorities) floors() []floor { return []floor{faultFloor(46, startsWithPriority, 2_000)} }

// mend stops a process that has a priority, because the trials expect leadership to stay where it is.
func (randomPriorities) mend(n *node) {
	if n.raft != nil && n.priority > 0 {
		n.crash(false)
	}
}

// drawPriority returns the leader priority for a new process of the node.
func (n *node) drawPriority() uint32 {
	switch {
	case n == n.w.preferred:
		return 1
	case n.w.faulty && n.w.opt.Priorities && n.rng.IntN(2) == 0:
		n.w.count.Faults[startsWithPriority]++
		return 1 + n.rng.Uint32N(2)
	}
	return 0
}
