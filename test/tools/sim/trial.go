package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// A trial is a single fault on a healthy cluster. Nothing else can be the cause when the cluster copes too late.

// The limits count from the fault, or from its end. world.within adds the time that messages take.
const (
	fullLimit   = 5 * time.Second // until all know of a full disk, and until writes are accepted again
	trialHops   = 20              // messages, one after the other, that a limit allows for
	trialWrites = 4
)

// trials follow the first convergence. Those that come before the faults' own do so because the order is part of what a seed means.
func (w *world) trials() {
	if w.opt.Watchers >= fewWatchers {
		w.burstTrial()
	}
	w.hangTrials()
	for _, f := range w.faults {
		f.trial(w)
	}
}

// within runs until done, which must come before the limit is over. Clocks that run slowly have more time.
func (w *world) within(limit time.Duration, done func() bool, what string) {
	if w.failure != "" {
		return
	}
	limit += time.Duration(float64(limit)*w.opt.Drift) + trialHops*w.opt.DelayMean
	for end := w.queue.now + limit; w.failure == "" && !done(); {
		for _, n := range w.squeezed {
			n.squeeze(w.left)
		}
		if !w.step(end) {
			break
		}
	}
	if w.failure == "" && !done() {
		w.violation("%s within %v: %s", what, limit, w.check.describe())
	}
}

// leaderNode is the node that all follow, nil if they do not agree.
func (w *world) leaderNode() *node {
	for _, n := range w.nodes {
		if n.stat.Leader == 0 || n.stat.Leader != w.nodes[0].stat.Leader {
			return nil
		}
	}
	return w.node(w.nodes[0].stat.Leader)
}

// another is a random node other than one.
func (w *world) another(n *node) *node {
	return w.nodes[(slices.Index(w.nodes, n)+1+w.rng.IntN(len(w.nodes)-1))%len(w.nodes)]
}

// writes returns a condition: that many writes, one after the other, were accepted through nodes other than one.
func (w *world) writes(count int, but *node) func() bool {
	var others []*node
	for _, n := range w.nodes {
		if n != but {
			others = append(others, n)
		}
	}
	w.check.demandProgress()
	return func() bool {
		if count > 0 && w.check.probed(others) {
			count--
			w.check.demandProgress()
		}
		return count == 0
	}
}

// burstTrial puts values all at once and then no more: whoever watches must see the last of them with nothing coming after
// it that would wake a forgotten stream. The end of the run looks at that.
func (w *world) burstTrial() {
	var burst []*operation
	for range trialWrites {
		for _, n := range w.nodes {
			burst = append(burst, w.load.attempt(n, opUnique))
		}
	}
	w.within(fullLimit, func() bool {
		return !slices.ContainsFunc(burst, func(op *operation) bool { return op.end == 0 })
	}, "writes put all at once, and not all were answered")
}

// settled tells whether all nodes have applied the same.
func (w *world) settled() bool {
	for _, n := range w.nodes {
		if n.stat.Applied != w.nodes[0].stat.Applied || n.stat.DiskStall > 0 {
			return false
		}
	}
	return true
}

// awaitSpace waits until the NOSPACE alarm of an earlier trial has ended, so that writes are accepted. Nodes poll their free space,
// so the alarm rightly outlasts a full disk for a moment.
func (w *world) awaitSpace() {
	noticed := func() bool { return w.everyNode(func(n *node) bool { return !n.stat.LowOnSpace && !n.view.NoSpace() }) }
	if noticed() {
		return
	}
	w.within(fullLimit, noticed, "disks have space again, and a node has not noticed")
	w.wait(electionTimeout) // until the leader has heard of it, or it would raise the alarm when the next trial stops another follower
}

// answered carries out an operation, once there is room for it among those that wait. The server retries a full queue in the same way.
func (w *world) answered(n *node, kind opKind) *operation {
	op := w.load.attempt(n, kind)
	w.within(fullLimit, func() bool {
		if errors.Is(op.err, raftnode.ErrTooManyRequests) {
			op = w.load.attempt(n, kind)
		}
		return op.end != 0 && !errors.Is(op.err, raftnode.ErrTooManyRequests)
	}, "a disk is full, and no answer came")
	return op
}

func (w *world) everyNode(holds func(*node) bool) bool {
	for _, n := range w.nodes {
		if n.raft == nil || n.view == nil || !holds(n) {
			return false
		}
	}
	return true
}
