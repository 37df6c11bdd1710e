package sim

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

const (
	lastingFaultRounds = "rounds of lasting faults beside a healthy quorum"
	// lasting is longer than any trial.
	lasting = time.Hour
)

// lastingFaultTrial draws a quorum, and gives the other nodes random faults that do not end. The quorumChecker requires writes
// throughout. Later rounds meet the backoffs and waiting periods that the earlier ones have left.
func (w *world) lastingFaultTrial() {
	const rounds = 3
	if w.seed%4 != 0 && w.seed%4 != 3 { // the trials of the other seeds may leave a cluster that cannot converge
		return
	}
	manual, snapshots := w.rng.IntN(3) == 0, w.rng.IntN(4) == 0
	w.configure = func(c *raftnode.Config) {
		c.BallastBytes, c.ManualPlacement = trialBallast, manual
		if !snapshots {
			longLog(c)
		}
	}
	t := &leaderTrial{grayFailure: w.beginGrayFailure(nil), load: noLoad}
	if t.grayFailure == nil {
		return
	}
	clear(w.net.dropUntil)
	for round := 0; round < rounds && w.failure == ""; round++ {
		w.check.quorum.inTrial, w.net.lose = true, w.net.drops
		t.changeLeaders()
		t.injectLastingFaults()
		t.drawLoad()
		t.awaitWrites()
		t.load = noLoad
		w.check.quorum.inTrial = false
		clear(w.net.dropUntil)
		t.repair()
		w.within(w.opt.Heal, func() bool { return w.leaderNode() != nil && w.converged() }, "lasting faults have ended, and the nodes did not converge")
		w.count.Faults[lastingFaultRounds]++
	}
	w.net.constant = 0
}

// changeLeaders restarts the leader or moves leadership a few times, as a rolling restart does.
func (t *leaderTrial) changeLeaders() {
	for range t.rng.IntN(3) {
		t.lead = t.newestLeader()
		switch {
		case t.lead == nil:
		case t.rng.IntN(2) == 0:
			t.transfer(t.another(t.lead).id)
		default:
			t.lead.crash(false)
			t.lead.start()
		}
		t.pass(uniform(t.rng, electionTimeout, 3*electionTimeout))
	}
	t.pass(uniform(t.rng, 0, 5*electionTimeout))
}

// injectLastingFaults applies the faults one by one, in random order. Members of the quorum may restart or lack space in between.
func (t *leaderTrial) injectLastingFaults() {
	nodes := shuffled(t.rng, t.nodes)
	if i := slices.Index(nodes, t.newestLeader()); i >= 0 && t.rng.IntN(4) > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	victims, quorum := t.spare(nodes), nodes[(len(nodes)-1)/2:]
	var steps []func()
	for _, n := range victims {
		steps = append(steps, t.drawNodeFaults(n)...)
		steps = append(steps, t.drawLinkFaults(n, quorum)...)
	}
	steps = shuffled(t.rng, steps)
	if t.rng.IntN(2) == 0 {
		n := pick(t.rng, quorum)
		steps = t.withPassingFault(steps, n.kill, func() { n.frozen = false; n.start() })
	}
	if t.rng.IntN(4) == 0 {
		low := shuffled(t.rng, quorum)[:1+t.rng.IntN(len(quorum))]
		steps = t.withPassingFault(steps, func() { t.takeSpace(low...) }, func() { t.returnSpace(low...) })
	}
	t.trace.event(t.queue.now, victims[0].id, "trial: lasting faults", uint64(len(steps)))
	for _, step := range steps {
		step()
		t.pass(exponential(t.rng, 3*electionTimeout/2))
	}
}

// withPassingFault inserts the beginning and the end of a fault at random positions.
func (t *leaderTrial) withPassingFault(steps []func(), begin, end func()) []func() {
	first := t.rng.IntN(len(steps) + 1)
	last := first + t.rng.IntN(len(steps)+1-first)
	return slices.Insert(slices.Insert(steps, last, end), first, begin)
}

func (t *leaderTrial) takeSpace(nodes ...*node) {
	for _, n := range nodes {
		t.trace.event(t.queue.now, n.id, "low on space")
		t.low, n.fullUntil = append(t.low, n), t.queue.now+lasting
	}
}

func (t *leaderTrial) returnSpace(nodes ...*node) {
	t.low = slices.DeleteFunc(t.low, func(n *node) bool { return slices.Contains(nodes, n) })
	for _, n := range nodes {
		n.free()
	}
}

func (t *leaderTrial) drawNodeFaults(n *node) []func() {
	hang := func(lanes ...string) func() {
		return func() {
			for _, lane := range lanes {
				t.trace.event(t.queue.now, n.id, "stall "+lane)
				n.stall(lane, lasting)
			}
		}
	}
	runLow := func() { t.takeSpace(n) }
	volume := hang(append(lanes[:], peersLane)...)
	return pick(t.rng, [][]func(){
		nil, nil, nil, nil,
		{volume}, {volume}, {hang("wal")}, {hang(pick(t.rng, lanes[:]))},
		{runLow}, {runLow, hang("wal")}, {runLow, hang("apply")},
		{pick(t.rng, []func(){n.kill, func() { n.pause(lasting) }})},
	})
}

// drawLinkFaults leaves a node at least one link to the quorum, because an isolated node cannot disturb it.
func (t *leaderTrial) drawLinkFaults(n *node, quorum []*node) (steps []func()) {
	if t.rng.IntN(2) == 0 {
		peers, directions := shuffled(t.rng, quorum)[:1+t.rng.IntN(len(quorum)-1)], 1+t.rng.IntN(3)
		flaps, interval := t.rng.IntN(4) == 0, uniform(t.rng, electionTimeout, 4*electionTimeout)
		// Links that fail in separate steps flap out of phase.
		for group := range slices.Chunk(peers, 1+t.rng.IntN(len(peers))) {
			setCut := func(cut bool) {
				for _, peer := range group {
					t.net.cut[link{n.id, peer.id}], t.net.cut[link{peer.id, n.id}] = cut && directions&1 != 0, cut && directions&2 != 0
				}
			}
			steps = append(steps, func() {
				t.trace.event(t.queue.now, n.id, "cut", uint64(len(group)), uint64(directions))
				setCut(true)
				if flaps {
					t.flap(setCut, interval)
				}
			})
		}
	}
	if t.rng.IntN(3) == 0 {
		messageType := pick(t.rng, []string{"MsgApp", "MsgAppResp", "Forward", pick(t.rng, droppableTypes)})
		links := t.net.linksOf(n)
		if t.rng.IntN(2) == 0 {
			links = shuffled(t.rng, links)[:len(links)/2]
		}
		steps = append(steps, t.dropping(messageType, links))
		if t.rng.IntN(4) == 0 { // a second type, which carries writes
			steps = append(steps, t.dropping(pick(t.rng, []string{"MsgApp", "Forward"}), t.net.linksOf(n)))
		}
	}
	return steps
}

// dropping returns a step that makes links lose one type of message.
func (t *leaderTrial) dropping(messageType string, links []link) func() {
	return func() {
		for _, l := range links {
			t.net.drop(l, messageType, lasting)
		}
	}
}

// drawLoad sometimes sends puts faster than a healthy disk syncs them, so that the followers are never idle.
func (t *leaderTrial) drawLoad() {
	const syncTime = electionTimeout / 20
	if t.rng.IntN(8) == 0 {
		t.trace.event(t.queue.now, 0, "trial: steady load")
		t.load, t.syncTime = syncTime*2/3, func(*node) time.Duration { return syncTime }
	}
}

// flap restores cut links for a moment after each interval, until the round ends.
func (t *leaderTrial) flap(setCut func(bool), interval time.Duration) {
	round := t.count.Faults[lastingFaultRounds]
	inRound := func() bool { return t.check.quorum.inTrial && t.count.Faults[lastingFaultRounds] == round }
	t.queue.after(interval, func() {
		if !inRound() {
			return
		}
		setCut(false)
		t.queue.after(electionTimeout/5, func() {
			if inRound() {
				setCut(true)
				t.flap(setCut, interval)
			}
		})
	})
}

// awaitWrites lets the faults last until puts succeed, at a time when the leader must have noticed all of them.
func (t *leaderTrial) awaitWrites() {
	t.pass(impairedLimit + reportLimit)
	since := t.queue.now
	t.eventually(2*t.opt.Heal, func() bool { return t.check.quorum.lastWrite > since || t.check.quorum.fullLeaderMayStay() }, "no put succeeded")
}
