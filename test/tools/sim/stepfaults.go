package sim

import (
	"math/rand/v2"
	"time"
)

// stepFaults strike at the steps of elections and log truncations, as changeTroubles do for membership changes.
type stepFaults struct {
	noFault
	rng *rand.Rand
}

// stepFault is a fault that begins at a step of a running node, and lasts for d unless it is a crash.
type stepFault struct {
	name   string
	strike func(n *node, d time.Duration)
}

var (
	heldWAL    = stepFault{"held WAL", func(n *node, d time.Duration) { n.stall("wal", d) }}
	filledDisk = stepFault{"full disk", func(n *node, d time.Duration) { n.w.fill(n, d) }}

	// commonStepFaults suit every seed.
	commonStepFaults = []stepFault{
		heldWAL,
		{"crash of the leader", func(n *node, _ time.Duration) {
			if leader := n.w.newestLeader(); leader != nil {
				leader.crash(false)
			}
		}},
		{"crash", func(n *node, _ time.Duration) { n.crash(false) }},
		{"power loss", func(n *node, _ time.Duration) { n.crash(true) }},
		{"crash at a file operation", func(n *node, _ time.Duration) { n.crashAt(1 + n.rng.IntN(4)) }},
		{"held WAL and a quick restart", (*node).restartBeforeSync},
		{"pause", (*node).pause},
		{"cut links", func(n *node, d time.Duration) {
			for _, l := range n.w.net.someLinksOf(n) {
				n.w.net.cut[l] = true
				n.w.whileFaulty(d, func() { delete(n.w.net.cut, l) })
			}
		}},
		{"delayed links", func(n *node, d time.Duration) {
			for _, l := range n.w.net.someLinksOf(n) {
				n.w.net.clogged[l] = max(n.w.net.clogged[l], n.w.queue.now+d)
			}
		}},
	}
)

func (*stepFaults) draw(rng *rand.Rand, o *Options) {
	if share := 0.02 + 0.1*rng.Float64(); rng.IntN(4) == 0 {
		o.ElectionFaults = share
	} else if o.StagedFailovers {
		o.ElectionFaults = share / 4
	}
}

func faultsAt(step raftStep) string { return "faults at the step: " + step.String() }

func (*stepFaults) floors() (all []floor) {
	for step := range raftSteps {
		all = append(all, faultFloor(48, faultsAt(step), 30))
	}
	return all
}

func (f *stepFaults) plan(w *world) {
	if w.opt.ElectionFaults > 0 {
		f.rng = rand.New(rand.NewPCG(w.seed, 0x90))
		w.atStep = append(w.atStep, f.strike)
	}
}

func (f *stepFaults) strike(step raftStep, n *node) {
	w := n.w
	fault, ok := f.choose(step, &w.opt)
	if !ok || n.raft == nil {
		return
	}
	d := uniform(f.rng, electionTimeout/4, 3*electionTimeout)
	w.count.Faults[faultsAt(step)]++
	w.trace.event(w.queue.now, n.id, step.String()+": "+fault.name, uint64(d))
	fault.strike(n, d)
}

// choose draws the fault for a step, if any. Most truncations are held up, so that the node acts while raft's log differs from its WAL.
func (f *stepFaults) choose(step raftStep, o *Options) (fault stepFault, ok bool) {
	share := o.ElectionFaults                                   // low, because an election has many steps, and most elections should finish
	if step == transferReceived || step >= truncationReceived { // these are rarer
		share = 0.25
	}
	switch {
	case step == truncationReceived && f.rng.IntN(3) > 0:
		return heldWAL, true
	case f.rng.Float64() >= share:
		return stepFault{}, false
	case o.FullEvery > 0 && f.rng.IntN(4) == 0: // the nodes of other seeds have no ballast
		return filledDisk, true
	}
	return pick(f.rng, commonStepFaults), true
}

// restartBeforeSync lets the node run without its WAL for half of d, and then restarts it at once. The new process receives the
// responses to what the old one sent.
func (n *node) restartBeforeSync(d time.Duration) {
	life := n.life
	n.w.whileFaulty(d/2, func() {
		if n.life == life {
			n.crash(true)
			n.restart()
		}
	})
	n.stall("wal", d/2)
}
