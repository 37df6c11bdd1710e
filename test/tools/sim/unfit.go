package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// The scenarios in this file make only the leader unfit, so it has to give way.

// writeLanes are the lanes on which writes depend.
var writeLanes = []string{"wal", "flush", "apply"}

// hangThreshold returns the age of a lane's oldest job from which the member is unfit to lead.
func hangThreshold(lane string) time.Duration {
	switch lane {
	case "wal":
		return electionTimeout
	case "flush":
		return timeouts.Request(electionTimeout)
	}
	return 3 * electionTimeout
}

// hangLeader stalls a lane of the leader, and returns when a job waits on that lane.
func (t *leaderTrial) hangLeader(lane string) {
	t.trace.event(t.queue.now, t.lead.id, "stall "+lane)
	t.lead.stall(lane, time.Hour)
	t.put(t.lead)
	t.eventually(electionTimeout, func() bool { return t.lead.hangs(lane) }, "a write caused no job on lane "+lane)
}

// expectReplacement checks that another node takes over, accepts writes and keeps leading.
func (t *leaderTrial) expectReplacement(limit time.Duration) {
	t.expectSuccessor(limit)
	t.expectWrite(electionTimeout)
	t.expectNoElection(impairedLimit)
}

func (t *leaderTrial) hungLane() {
	t.expectHandoverAfterHang(pick(t.rng, writeLanes))
}

func (t *leaderTrial) expectHandoverAfterHang(lane string) {
	t.load = pick(t.rng, []time.Duration{busyLoad, noLoad})
	t.hangLeader(lane)
	early := min(hangThreshold(lane), hangThreshold("apply")) * 2 / 3 // a hung flush can hold up applies
	t.expectNoElection(early)
	if lane == "flush" { // a follower needs something to flush to show that its disk works
		t.pass(hangThreshold(lane)*2/3 - early)
		t.put(t.lead)
	}
	t.expectReplacement(hangThreshold(lane)/3 + handoverLimit)
}

// hungVolume leaves only the WAL segments writable, so the leader cannot vote for its successor.
func (t *leaderTrial) hungVolume() {
	t.lead.hardStateHangs = true
	t.lead.stall("snap", time.Hour)
	t.expectHandoverAfterHang("flush")
}

// lowLeader has to give way even if an operator has chosen it.
func (t *leaderTrial) lowLeader() {
	if t.rng.IntN(2) == 0 {
		t.moveLeader(t.another(t.lead))
	}
	t.load = pick(t.rng, []time.Duration{busyLoad, noLoad})
	t.runLow(t.lead)
	t.put(t.lead)
	t.expectReplacement(reportLimit + handoverLimit)
	if slices.ContainsFunc(t.puts, func(op *operation) bool { return errors.Is(op.err, raftnode.ErrNoSpace) }) {
		t.violation("a put was rejected although a quorum had space")
	}
}

// unreachableLeader receives no forwarded write from any follower.
func (t *leaderTrial) unreachableLeader() {
	lead := t.lead
	t.net.lose = func(l link, m *peerpb.Message) bool { return l.to == lead.id && m.GetForward() != nil }
	for _, n := range t.followers() {
		t.put(n)
	}
	t.expectNoElection(electionTimeout)
	t.expectReplacement(electionTimeout + handoverLimit)
	t.expectImpaired(nil)
}

// unfitWithoutPlacement keeps a leader that is low on space, but not one whose WAL hangs.
func (t *leaderTrial) unfitWithoutPlacement() {
	t.runLow(t.lead)
	t.expectNoElection(2 * impairedLimit)
	t.repair()
	t.awaitSpace()
	t.hangLeader("wal")
	t.expectReplacement(hangThreshold("wal") + handoverLimit)
}

// repeatedHangs returns leadership to a node whose WAL then hangs again. Its terms double in length, unless the hangs are drills.
func (t *leaderTrial) repeatedHangs() {
	n, drill := t.lead, t.rng.IntN(2) == 0
	for k := range 4 {
		term := electionTimeout << k
		if drill {
			term = electionTimeout
		}
		n.disturbed = drill
		t.hangLeader("wal")
		t.never(term*2/3, t.deposed(), "a leader gave way before its backoff had passed")
		t.expectSuccessor(term/3 + handoverLimit)
		t.pass(electionTimeout / 2)
		t.repair()
		n.disturbed = false
		t.pass(reportLimit)
		t.moveLeader(n)
		t.expectWrite(electionTimeout)
	}
}
