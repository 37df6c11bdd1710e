package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// The scenarios in this file have faults that no other leader would avoid.

// stalledSync is just above the threshold of a hung WAL.
const stalledSync = 6 * electionTimeout / 5

// slowAllDisks adds up to 5% of jitter, which moves the members' jobs out of phase.
func (t *leaderTrial) slowAllDisks(each time.Duration) {
	t.trace.event(t.queue.now, 0, "slow disks", uint64(each), uint64(t.load))
	t.syncTime = func(n *node) time.Duration { return uniform(n.rng, each-each/20, each+each/20) }
}

func (t *leaderTrial) slowAndBusy() { t.slowEverywhere(busyLoad) }

func (t *leaderTrial) slowAndQuiet() {
	t.slowEverywhere(pick(t.rng, []time.Duration{sparseLoad, sparseLoad, noLoad}))
}

func (t *leaderTrial) slowEverywhere(load time.Duration) {
	deposed := t.deposed()
	t.load = load
	t.put(t.lead)
	t.pass(uniform(t.rng, 0, electionTimeout))
	t.slowAllDisks(pick(t.rng, []time.Duration{stalledSync / 2, stalledSync, 2 * electionTimeout}))
	t.never(20*electionTimeout, func() bool { return deposed() || t.anyImpaired() },
		"all disks are equally slow, and the leader was deposed or a member is impaired")
	t.load = noLoad
	t.reaches(requestLimit, func() bool { return t.world.load.flying == 0 })
	for _, op := range t.puts {
		if !op.acked && !errors.Is(op.err, raftnode.ErrTooManyRequests) {
			t.violation("all disks are equally slow, and the put that began at %v failed: %v", op.begin, op.err)
		}
	}
}

func (t *leaderTrial) anyImpaired() bool {
	return slices.ContainsFunc(t.nodes, func(n *node) bool { return n.stat.Impaired })
}

func (t *leaderTrial) allHang() {
	lane, deposed := pick(t.rng, writeLanes), t.deposed()
	t.load = pick(t.rng, []time.Duration{busyLoad, sparseLoad, noLoad})
	t.pass(uniform(t.rng, 0, electionTimeout))
	for _, n := range t.followers() {
		n.stall(lane, time.Hour)
	}
	t.hangLeader(lane)
	t.never(placementLimit, func() bool { return deposed() || t.anyImpaired() },
		"lane "+lane+" hangs on all members, and the leader was deposed or a member is impaired")
	t.repair()
	t.expectNoElection(reportLimit)
}

// allLow restarts a follower first, so that the members check their free space at different moments.
func (t *leaderTrial) allLow() {
	deposed, n := t.deposed(), t.another(t.lead)
	t.pass(uniform(t.rng, 0, time.Second))
	n.crash(false)
	n.start()
	t.load = pick(t.rng, []time.Duration{busyLoad, noLoad})
	t.pass(reportLimit + uniform(t.rng, 0, time.Second))
	t.runLow(t.nodes...)
	t.never(2*impairedLimit, deposed, "all members are low on space, and the leader was deposed")
	t.repair()
	t.never(impairedLimit, deposed, "all members have space again, and the leader was deposed")
}

// slowElection needs votes that take longer than the election timeout.
func (t *leaderTrial) slowElection() {
	const mostTerms = 4
	t.load = electionTimeout
	t.slowAllDisks(stalledSync)
	t.expectNoElection(uniform(t.rng, 0, 2*impairedLimit))
	term := t.term
	t.slowVotes = stalledSync
	pick(t.rng, []func(){t.lead.kill, t.silenceLeader})()
	t.expectSuccessor(mostTerms * 6 * stalledSync)
	t.expectWrite(2 * requestLimit)
	t.expectNoElection(impairedLimit)
	t.expectTermsSince(term, mostTerms)
	t.slowVotes = 0
	t.repair()
	t.slowVoters()
	t.repair()
	t.slowVoterOfRivals()
}

// slowVoters leaves one candidate with a fast disk. The votes that it needs take longer than raft's longest election timeout.
func (t *leaderTrial) slowVoters() {
	const mostTerms, vote = 3, 2 * stalledSync
	t.pass(placementLimit)
	t.eventually(fullLimit, func() bool { return t.newestLeader() != nil }, "no member leads")
	if t.failure != "" {
		return
	}
	t.lead = t.newestLeader()
	term, fast := t.highestTerm(), t.another(t.lead)
	t.syncTime = func(n *node) time.Duration {
		if n == fast {
			return 0
		}
		return vote
	}
	t.lead.kill()
	t.expectSuccessor(mostTerms * 3 * vote)
	t.expectTermsSince(term, mostTerms)
}

// slowVoterOfRivals leaves two candidates with fast disks, which both need the vote of one slow member.
func (t *leaderTrial) slowVoterOfRivals() {
	const mostTerms, vote = 3, 2 * stalledSync
	t.pass(placementLimit)
	t.eventually(fullLimit, func() bool { return t.newestLeader() != nil }, "no member leads")
	if t.failure != "" || t.newestLeader().stat.Voters != 5 {
		return
	}
	t.lead = t.newestLeader()
	term, followers := t.highestTerm(), t.followers()
	t.syncTime = func(n *node) time.Duration {
		if n == followers[0] {
			return vote
		}
		return 0
	}
	followers[1].kill()
	t.lead.kill()
	t.expectSuccessor(mostTerms * 3 * vote)
	t.expectNoElection(electionTimeout)
	t.expectTermsSince(term, mostTerms)
}

// stallsWhileLeading always gives the leader evidence that another member would do better, so only the backoff limits the elections.
func (t *leaderTrial) stallsWhileLeading() {
	const length = time.Minute
	term := t.term
	t.load = electionTimeout / 2
	t.syncTime = func(n *node) time.Duration {
		if n.stat.Leader == n.id {
			return stalledSync
		}
		return 0
	}
	t.pass(length)
	// The most terms begin if the members take turns.
	terms := 0
	for sum := time.Duration(0); sum < length; terms++ {
		sum += shortestTerm(terms / len(t.nodes))
	}
	t.expectTermsSince(term, uint64(terms+1))
}

// congestedWhileLeading has links that are all too slow for a leader's traffic. The first successor shows that, and has to stay.
func (t *leaderTrial) congestedWhileLeading() {
	term := t.term
	t.load, t.net.congested = busyLoad, t.lead.id
	t.expectSuccessor(placementLimit)
	t.net.congested = t.lead.id
	t.expectNoElection(placementLimit)
	t.expectTermsSince(term, 1)
}

// hungHub has followers that reach only the leader. They could not elect a successor without its vote.
func (t *leaderTrial) hungHub() {
	for _, n := range t.followers() {
		t.net.isolate(n)
		t.net.connect(n, t.lead)
	}
	t.load = electionTimeout / 2
	t.expectNoElection(impairedLimit + reportLimit)
	t.hangLeader("wal")
	t.expectNoElection(2 * impairedLimit)
	t.net.heal()
	t.expectReplacement(2*reportLimit + handoverLimit)
}
