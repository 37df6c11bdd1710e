package sim

import (
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	priorityTrials = "trials with leader priorities"
	// secondWait is the waiting period of a node that has lost leadership once.
	secondWait = 30 * electionTimeout
)

// priorities is a trial in which one node is preferred as the leader. Links, health and the operator must outrank that.
type priorities struct {
	*grayFailure
	preferred *node
}

func (w *world) priorityTrial() {
	if w.seed%16 != 5 {
		return
	}
	w.runUntil(w.queue.now+w.opt.Heal, w.converged) // after healthTrial
	p := priorities{preferred: w.nodes[w.seed/16%uint64(len(w.nodes))]}
	if p.grayFailure = w.beginGrayFailure(p.preferred); p.grayFailure == nil {
		return
	}
	p.expectLeader(p.preferred, placementLimit)
	kinds := []func(){p.repeatedlyBrokenLink, p.slowDisk, p.lagging, p.manualTransfer, p.crashLoop}
	kind := w.seed / 16 % uint64(len(kinds))
	w.trace.event(w.queue.now, p.preferred.id, "trial: priorities", kind)
	kinds[kind]()
	p.end()
	w.count.Faults[priorityTrials]++
}

// expectLeader waits until all nodes follow one node, and starts to count leader changes from there.
func (p priorities) expectLeader(n *node, limit time.Duration) {
	p.within(limit, func() bool { return p.leaderNode() == n }, "leadership did not move to the node that the priorities or the operator chose")
	p.wait(2 * electionTimeout) // until the others have the report of the previous leader
	p.observe()
	p.lead, p.changes = n, 0
}

func (p priorities) restartPreferred(downtime time.Duration) {
	p.preferred.frozen = true
	p.preferred.crash(false)
	p.wait(downtime)
	p.preferred.frozen = false
	p.preferred.start()
}

// repeatedlyBrokenLink must be worked around as quickly the second time, because giving way to a priority is no loss of leadership.
func (p priorities) repeatedlyBrokenLink() {
	follower := p.another(p.preferred)
	cut := func() {
		p.net.cut[link{p.preferred.id, follower.id}], p.net.cut[link{follower.id, p.preferred.id}] = true, true
		p.expectChanges(impairedLimit+placementLimit, 1, 1)
		p.expectImpaired(nil)
	}
	cut()
	p.expectChanges(secondWait, 1, 1)
	p.net.heal()
	p.expectLeader(p.preferred, secondWait+placementLimit)
	cut()
}

// slowDisk keeps the preferred node from leading for as long as it lasts, and no longer.
func (p priorities) slowDisk() {
	p.world.slowDisk = func(n *node) bool { return n == p.preferred }
	p.expectChanges(placementLimit+secondWait+placementLimit, 1, 1)
	p.world.slowDisk = nil
	p.expectLeader(p.preferred, secondWait+placementLimit)
}

// lagging keeps entries from the preferred node. An attempt to transfer leadership to it would pause writes.
func (p priorities) lagging() {
	p.restartPreferred(impairedLimit)
	p.net.lose = func(l link, m *peerpb.Message) bool { return l.to == p.preferred.id && replicates(m) }
	for end := p.queue.now + secondWait + placementLimit; p.queue.now < end && p.failure == ""; p.wait(electionTimeout / 4) {
		p.within(electionTimeout/2, p.writes(1, p.preferred), "a preferred node lags, and the others accepted no write")
	}
}

// manualTransfer is followed at once by a restart of the former leader, which therefore cannot report the transfer.
func (p priorities) manualTransfer() {
	target := p.another(p.preferred)
	p.preferred.guard(func() { p.preferred.raft.TransferLeadership(target.id, func(error) {}) })
	p.within(electionTimeout, func() bool { return p.leaderNode() == target }, "a manual transfer did not finish")
	p.restartPreferred(0)
	p.expectLeader(target, impairedLimit)
	p.expectChanges(secondWait+placementLimit, 0, 0)
}

// crashLoop restarts the preferred node whenever it leads. The other nodes must count that, although they followed at the time.
func (p priorities) crashLoop() {
	crashes := 0
	for end := p.queue.now + 3*secondWait; p.queue.now < end && p.failure == ""; p.wait(electionTimeout) {
		if p.leaderNode() == p.preferred {
			crashes++
			p.wait(2 * electionTimeout)
			p.restartPreferred(impairedLimit)
		}
	}
	if crashes != 2 {
		p.violation("a preferred node that crashes whenever it leads has led %d times in %v, want 2", crashes, 3*secondWait)
	}
}
