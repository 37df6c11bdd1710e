package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// newVoters is an operator that relies on a member that was added as a voter, before the leader would have promoted it: it transfers
// leadership to the member, removes the only other voter, or stops a voter.
type newVoters struct {
	noFault
	rng *rand.Rand // its own, so that its steps do not move other faults
}

// Counts of its steps.
const (
	earlyTransfers = "transfers to a new voter"
	earlyRemovals  = "removals of the only voter beside a new one"
	earlyStops     = "stops beside a new voter"
)

func (*newVoters) floors() []floor {
	return []floor{
		{30, earlyTransfers, 800, func(c *Counts) int { return c.Faults[earlyTransfers] }},
		{30, earlyStops, 3_000, func(c *Counts) int { return c.Faults[earlyStops] }},
	}
}

func (f *newVoters) plan(w *world) {
	f.rng = rand.New(rand.NewPCG(w.seed, 0x76))
	if w.operator != nil && f.rng.IntN(3) == 0 {
		f.step(w)
	}
}

// step relies on a learner every second or so, while faults strike. Any outcome is allowed then: the membership checker verifies the
// promotions that result.
func (f *newVoters) step(w *world) {
	w.queue.after(exponential(f.rng, time.Second), func() {
		if !w.faulty || w.failure != "" {
			return
		}
		f.step(w)
		n := w.nodes[f.rng.IntN(len(w.nodes))]
		if n.raft == nil || n.paused || n.view == nil {
			return
		}
		learners := slices.DeleteFunc(slices.Clone(n.view.Members), isVoter)
		switch {
		case len(learners) == 0:
		case n.stat.Leader == n.id && f.rng.IntN(2) == 0:
			f.transfer(n, learners[f.rng.IntN(len(learners))].ID, func(error) {})
		default:
			f.prepareStop(n, func(error) {})
		}
	})
}

func (*newVoters) transfer(leader *node, to uint64, done func(error)) {
	w := leader.w
	w.count.Faults[earlyTransfers]++
	w.trace.event(w.queue.now, leader.id, "asked: transfer", to)
	leader.guard(func() { leader.raft.TransferLeadership(to, done) })
}

func (*newVoters) prepareStop(n *node, done func(error)) {
	n.w.count.Faults[earlyStops]++
	n.w.trace.event(n.w.queue.now, n.id, "asked: prepare to stop")
	n.guard(func() { n.raft.PrepareStop(done) })
}

// trial adds voters to a healthy cluster, and relies on each as soon as it has caught up.
func (f *newVoters) trial(w *world) {
	o := w.operator
	// A node that may hold one write has no room for the history check, or its report, while the operator's request waits for it.
	// A server's limit is thousands of writes.
	if o == nil || w.opt.MaxPending == 1 || w.failure != "" {
		return
	}
	if len(w.nodes) == 1 {
		f.replaceTrial(w)
	}
	if added := f.add(w); added != nil {
		f.expect(w, "a transfer", func(done func(error)) { f.transfer(w.leaderNode(), added.id, done) })
		f.stopTrial(w)
	}
	f.awaitOrder(w)
	o.tidy()
}

// replaceTrial replaces the only voter.
func (f *newVoters) replaceTrial(w *world) {
	old := w.nodes[0]
	added := f.add(w)
	if added == nil {
		return
	}
	w.count.Faults[earlyRemovals]++
	f.expect(w, "the removal of the only voter", func(done func(error)) {
		// Not through operator.ask, which sends no removal of the last voter: it does not count on the promotion.
		o, change := w.operator, &apply.Change{Kind: apply.RemoveMember, Member: old.id}
		o.send(added, &memberRequest{what: fmt.Sprintf("remove %d", old.id), change: change, request: o.signed(change.Request())}, done)
	})
	f.awaitOrder(w)
	w.operator.tidy()
}

func (*newVoters) awaitOrder(w *world) {
	w.within(changeLimit+fullLimit, func() bool { return w.operator.ordered() && w.settled() }, "a new voter, and the nodes do not agree")
}

// stopTrial adds a voter to an even number of them, so that the cluster tolerates one more failure with it.
func (f *newVoters) stopTrial(w *world) {
	if w.failure != "" || w.operator.random(isLearner) != 0 {
		return
	}
	stops := w.nodes[f.rng.IntN(len(w.nodes))]
	added := f.add(w)
	if added == nil {
		return
	}
	f.expect(w, "the promotion before a stop", func(done func(error)) {
		f.prepareStop(stops, func(err error) {
			// A late request from the first phase may have left an odd number of voters. One more then does not raise the failure tolerance.
			if _, voters, _ := stops.raft.Configuration(); err == nil && len(voters)%2 == 0 && !slices.Contains(voters, added.id) {
				w.violation("node %d is ready to stop, and node %d, which has caught up, is not among the voters %d", stops.id, added.id, voters)
			}
			done(err)
		})
	})
}

// add adds a voter, and returns its node once that has caught up. It returns nil after a violation.
func (*newVoters) add(w *world) *node {
	if w.failure != "" {
		return nil
	}
	o := w.operator
	n := w.arrive(o.newID(), o.newPlace(), o.newest().Members)
	n.start()
	change := &apply.Change{Kind: apply.AddMember, Member: n.id, PeerURLs: []string{n.url}}
	idle := true
	w.within(changeLimit+w.opt.Heal, func() bool {
		seat, member := o.newest().Roster.Seat(n.id)
		if idle && !member {
			idle = false
			o.ask(w.nodes[0], change, func(error) { w.queue.after(retryDelay, func() { idle = true }) })
		}
		return idle && seat.Incarnation != [16]byte{} && w.leaderNode() != nil && w.settled() && w.everyNode(func(n *node) bool { return n.stat.Ready })
	}, "a healthy cluster, and a new member did not catch up")
	if w.failure != "" {
		return nil
	}
	return n
}

// expect makes a request that must not be rejected for the reason that the new voter is a learner.
func (*newVoters) expect(w *world, what string, request func(done func(error))) {
	finished := false
	request(func(err error) {
		finished = true
		if errors.Is(err, raftnode.ErrBadTransferee) || errors.Is(err, raftnode.ErrLearnerNotReady) || errors.Is(err, apply.ErrLastVoter) {
			w.violation("a new voter has caught up, and %s is rejected: %v", what, err)
		}
	})
	w.within(changeLimit, func() bool { return finished }, "a new voter has caught up, and "+what+" did not finish")
}
