package sim

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// The scenarios in this file check which member succeeds a leader, and when.

// silenceLeader stops the leader without any notice to its peers.
func (t *leaderTrial) silenceLeader() { t.lead.pause(time.Hour) }

// endTerm lets the leader hand over, exit or fall silent.
func (t *leaderTrial) endTerm() {
	pick(t.rng, []func(){func() { t.transfer(0) }, t.lead.kill, t.silenceLeader})()
}

// rankFollowers makes some followers better successors than the others, and returns them.
func (t *leaderTrial) rankFollowers() (best []*node) {
	followers := t.followers()
	switch kind := t.rng.IntN(3); {
	case kind == 0:
		best = followers[:1]
	case kind == 1 && len(followers) > 2: // links outrank the priority
		a, b := followers[0].id, followers[1].id
		t.net.cut[link{a, b}], t.net.cut[link{b, a}] = true, true
		best = followers[2:]
	default: // fitness outranks the priority
		t.runLow(followers[:len(followers)/2]...)
		best = followers[len(followers)/2:]
	}
	t.moveLeader(t.lead) // suspends placement by priority
	t.prefer(followers[0])
	t.expectNoElection(impairedLimit + 2*reportLimit)
	t.eventually(electionTimeout, t.logsEqual, "the logs did not become equal")
	return best
}

func (t *leaderTrial) logsEqual() bool {
	return t.everyNode(func(n *node) bool { return n.stat.Last == t.lead.stat.Commit && len(n.lanes["wal"].jobs) == 0 })
}

func (t *leaderTrial) expectSuccessorAmong(best []*node) {
	if t.expectSuccessor(electionTimeout + handoverLimit); !slices.Contains(best, t.lead) {
		t.violation("node %d took over, although node %d ranks higher: %s", t.lead.id, best[0].id, t.check.describe())
	}
}

func (t *leaderTrial) rankedSuccessor() {
	best := t.rankFollowers()
	t.endTerm()
	t.expectSuccessorAmong(best)
}

// unfitSuccessor leaves only voters that are low on space, or only such voters with the whole log.
func (t *leaderTrial) unfitSuccessor() {
	followers := t.followers()
	if t.rng.IntN(2) == 0 {
		t.runLow(followers...)
		t.pass(reportLimit)
		t.endTerm()
		t.expectSuccessorAmong(followers)
		return
	}
	unfit, lead := followers[:len(followers)/2], t.lead
	t.runLow(unfit...)
	t.pass(reportLimit)
	t.net.lose = func(l link, m *peerpb.Message) bool {
		return l.from == lead.id && replicates(m) && !slices.Contains(unfit, t.node(l.to))
	}
	t.expectWrite(electionTimeout)
	pick(t.rng, []func(){lead.kill, t.silenceLeader})()
	t.expectSuccessorAmong(unfit)
}

func (t *leaderTrial) silentLeader() {
	t.net.constant = pick(t.rng, []time.Duration{time.Millisecond, 10 * time.Millisecond})
	t.load = pick(t.rng, []time.Duration{busyLoad, noLoad})
	t.pass(impairedLimit) // until the pings have measured the delay
	for range 3 {
		t.net.lose = t.forbidEarlyPreVotes()
		t.pass(reportLimit + uniform(t.rng, 0, electionTimeout))
		t.lead.pause(time.Duration(0.8 * float64(electionTimeout) / (1 + t.opt.Drift)))
		t.never(electionTimeout+reportLimit, t.deposed(), "a pause below the election timeout deposed the leader")
		term := t.term
		t.silenceLeader()
		t.expectSuccessor(electionTimeout*115/100 + 8*t.net.constant + 10*t.opt.LaneTime)
		t.expectTermsSince(term, 1)
		t.repair()
		t.pass(reportLimit)
	}
}

// forbidEarlyPreVotes returns a filter that loses nothing. It checks that followers wait for the whole election timeout.
func (t *leaderTrial) forbidEarlyPreVotes() func(link, *peerpb.Message) bool {
	heard := map[uint64]time.Duration{}
	return func(l link, m *peerpb.Message) bool {
		switch m.GetRaft().GetType() {
		case raftpb.MsgApp, raftpb.MsgHeartbeat:
			sent := t.queue.now
			t.queue.after(t.net.constant, func() { heard[l.to] = sent })
		case raftpb.MsgPreVote:
			if silence := t.queue.now - heard[l.from]; silence < t.node(l.from).true(electionTimeout) {
				t.violation("node %d starts a pre-vote only %v after the leader's last message", l.from, silence)
			}
		}
		return false
	}
}

// repeatedDrills isolates a preferred leader several times. It must lead again after the shortest waiting period each time.
func (t *leaderTrial) repeatedDrills() {
	n := t.another(t.lead)
	t.prefer(n)
	for drills := 0; ; drills++ {
		t.eventually(placementLimit, func() bool { return t.leaderNode() == n }, "the preferred member did not take over")
		if t.lead = n; drills == 2 {
			return
		}
		t.pass(reportLimit)
		n.disturbed = true
		t.net.isolate(n)
		t.expectSuccessor(failoverLimit)
		t.pass(uniform(t.rng, 0, 2*electionTimeout))
		t.net.heal()
		n.disturbed = false
	}
}

// removeItself retries until the member has left.
func (t *leaderTrial) removeItself(n *node) {
	t.operator.ask(n, &apply.Change{Kind: apply.RemoveMember, Member: n.id}, func(err error) {
		if err != nil && n.raft != nil {
			t.queue.after(electionTimeout/10, func() { t.removeItself(n) })
		}
	})
}

func (t *leaderTrial) expectMembers(count int) {
	t.eventually(2*changeLimit, func() bool { return len(t.nodes) == count && t.operator.ordered() }, "a removal did not finish")
}

func (t *leaderTrial) removedLeader() {
	best, members := t.rankFollowers(), len(t.nodes)
	t.removeItself(t.lead)
	t.expectSuccessorAmong(best)
	t.repair()
	t.expectMembers(members - 1)
}

// simultaneousRemovals removes the two lowest IDs, each of which is the other's first choice among equal successors.
func (t *leaderTrial) simultaneousRemovals() {
	first, second, members := t.nodes[0], t.nodes[1], len(t.nodes)
	t.moveLeader(first)
	t.pass(impairedLimit + reportLimit)
	term := t.term
	t.removeItself(second)
	t.wait(uniform(t.rng, 0, 2*t.net.constant))
	t.removeItself(first)
	t.expectMembers(members - 2)
	t.expectTermsSince(term, 3)
}
