package sim

import "time"

// lanes are the names of a node's lanes.
var lanes = [...]string{"wal", "apply", "flush", "snap"}

// peersLane saves the runs of the peers that a node admits. It stalls only in trials.
const peersLane = "peers"

// stalls make a lane hang for some seconds, as a disk does.
type stalls struct{ noFault }

func (stalls) floors() []floor {
	return []floor{{14, "stalls", 500, func(c *Counts) int { return c.Stalls + c.Hangs }}}
}

// calm ends stalls, and the logs that hang.
func (stalls) calm(n *node) {
	clear(n.stalled)
	for _, lane := range lanes {
		n.proceed(lane)
	}
	n.proceed(peersLane)
}

func (stalls) plan(w *world) {
	w.every(w.opt.StallEvery, func() {
		w.count.Stalls++
		n := w.nodes[w.rng.IntN(len(w.nodes))]
		lane := lanes[w.rng.IntN(len(lanes))]
		d := 500*time.Millisecond + exponential(w.rng, 4*time.Second)
		w.trace.event(w.queue.now, n.id, "stall "+lane, uint64(d))
		n.stall(lane, d)
	})
}

// hangs make the log of one node hang until the first phase is over. Their trial is in hangTrials.
type hangs struct{ noFault }

func (hangs) plan(w *world) {
	if w.opt.HangEvery == 0 {
		return
	}
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	w.every(w.opt.HangEvery, func() {
		w.count.Hangs++
		w.trace.event(w.queue.now, n.id, "log hangs")
		n.stall("wal", w.opt.Faulty-w.queue.now)
	})
}

// stall makes a lane hang for d or until proceed.
func (n *node) stall(name string, d time.Duration) {
	n.stalled[name] = max(n.stalled[name], n.w.queue.now+d)
	n.w.queue.at(n.stalled[name], func() { n.proceed(name) })
}

// hangs reports whether a stall holds up a job of a lane.
func (n *node) hangs(name string) bool { return n.lanes[name] != nil && n.lanes[name].due > 0 }

// proceed finishes what waited for the end of a stall, if it is over.
func (n *node) proceed(name string) {
	l := n.lanes[name]
	if l == nil || n.stalled[name] > n.w.queue.now {
		return
	}
	for ; l.due > 0; l.due-- {
		n.w.queue.after(0, n.living(l.life, l.next))
	}
}

const (
	stallLimit = 2500 * time.Millisecond // until writes go on that the leader's disk held up
	hangLimit  = time.Second             // for a few writes beside a follower's disk that hangs
)

// hangTrials let the log of the leader hang for good, and then that of a follower.
func (w *world) hangTrials() {
	if w.opt.HangEvery > 0 && len(w.nodes) > 1 {
		w.hangTrial(true)
		w.hangTrial(false)
	}
}

func (w *world) hangTrial(leader bool) {
	w.awaitSpace()
	w.within(fullLimit, func() bool { return w.leaderNode() != nil }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	lead := w.leaderNode()
	n, limit := lead, stallLimit
	if !leader {
		n, limit = w.another(lead), hangLimit
	}
	w.count.Hangs++
	w.trace.event(w.queue.now, n.id, "trial: log hangs")
	n.stall("wal", w.opt.Heal)
	// The followers commit without the leader's disk, so accepted writes do not show that leadership has moved.
	before, after := w.writes(trialWrites, n), w.writes(1, n)
	w.within(limit, func() bool { return before() && n.stat.Leader != n.id && after() },
		"a log hangs, and its node still leads, or writes through the other nodes were not accepted")
	delete(n.stalled, "wal")
	n.proceed("wal")
	w.within(fullLimit, w.settled, "the log hangs no more, and the nodes did not catch up")
}
