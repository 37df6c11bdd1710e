package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// stagedFailovers depose leaders that have unfinished work, beside the other faults of the first phase. Independent random faults
// rarely do that, because it takes several of them in the right order:
//
//  1. Some messages are lost while clients are busy, so that the members disagree about the log, the commit index or a lease
//     (unfinished.go).
//  2. The leader fails.
//  3. When a successor has applied its first entry, the links heal one by one, and clients read through the former leader.
//
// The same seeds have stepFaults, which strike during the election and the log truncation that follow.
type stagedFailovers struct {
	noFault
	w   *world
	rng *rand.Rand

	leader    *node
	followers []*node // the other voters, in random order
	learners  []*node
	full      *node                      // the leader fails when the WAL of this node finds no space; may be nil
	failsAt   func(*raftpb.Message) bool // the leader fails when it has sent such a message; nil unless stage 2 waits for one
	deposed   bool                       // stage 3 waits for a successor
	round     int                        // grows when a failover ends, which cancels its timers
}

const (
	failoversWithEntries  = "failovers with uncommitted entries"
	failoversWithReads    = "failovers with lost acknowledgements and pending reads"
	failoversWithRenewals = "failovers after a renewal that a follower missed"
	failoversWithFullDisk = "failovers while a follower's disk fills up"

	failoverLimit = 4 * electionTimeout // for the election of a successor
	maxStagedRate = 15                  // of the workload, in requests per second
)

func (*stagedFailovers) draw(rng *rand.Rand, o *Options) {
	grows := o.Nodes == 1 && o.MemberChanges
	o.StagedFailovers = rng.IntN(3) == 0 || grows
	if o.StagedFailovers { // under all the other faults, many clusters rarely have a leader to depose
		o.QuietStart = uniform(rng, o.Faulty/6, o.Faulty*2/3)
		// A quiet cluster completes many more requests, which costs CPU time.
		o.ThinkMean = max(o.ThinkMean, time.Duration(o.Clients*o.OperationsInFlight)*time.Second/maxStagedRate)
	}
	// Some clusters grow from one member and keep their whole log; see rebuildsAlone.
	if o.StagedFailovers && o.MemberChanges && o.Origin == "" && (grows || o.Nodes == 3 && o.CheckEvery == 0 && rng.IntN(3) == 0) {
		o.Nodes, o.SnapshotEntries, o.LogBytes, o.QuietStart = 1, 1000, 0, o.Faulty*2/3
	}
}

func (*stagedFailovers) floors() []floor {
	return []floor{
		faultFloor(49, failoversWithEntries, 1_000),
		faultFloor(49, failoversWithReads, 200),
		faultFloor(49, failoversWithRenewals, 200),
		faultFloor(49, failoversWithFullDisk, 100),
	}
}

func (f *stagedFailovers) plan(w *world) {
	if !w.opt.StagedFailovers {
		return
	}
	f.w, f.rng = w, rand.New(rand.NewPCG(w.seed, 0x91))
	w.atStep = append(w.atStep, f.reached)
	w.net.observe = f.sent
	f.after(uniform(f.rng, time.Second, 3*time.Second), f.begin)
}

// after schedules a part of the current failover.
func (f *stagedFailovers) after(d time.Duration, do func()) {
	round := f.round
	f.w.whileFaulty(d, func() {
		if f.round == round {
			do()
		}
	})
}

func (f *stagedFailovers) begin() {
	f.replenish()
	if !f.findMembers() {
		f.after(electionTimeout/2, f.begin)
		return
	}
	if i := slices.IndexFunc(f.followers, (*node).rebuildsAlone); i >= 0 && f.rng.IntN(4) > 0 {
		f.leader.guard(func() { f.leader.raft.TransferLeadership(f.followers[i].id, func(error) {}) })
		f.after(electionTimeout, f.begin)
		return
	}
	name, stage := failoversWithEntries, f.strandEntries
	switch small := len(f.followers) == 2; { // only then does a follower commit by itself, or confirm a renewal alone
	case f.leader.rebuildsAlone():
	case f.w.opt.FullEvery > 0 && f.rng.IntN(3) == 0:
		name, stage = failoversWithFullDisk, f.strandOnFullDisk
	case f.rng.IntN(16) == 0, small && len(f.learners) > 0 && f.rng.IntN(2) == 0:
		name, stage = failoversWithReads, f.strandReads
	case f.rng.IntN(16) == 0, small && f.w.operator != nil && f.rng.IntN(2) == 0:
		name, stage = failoversWithRenewals, f.strandRenewal
	}
	f.w.count.Faults[name]++
	f.w.trace.event(f.w.queue.now, f.leader.id, name)
	stage()
}

// replenish lets the operator work towards three voters and a learner, because fewer voters cannot fail over.
func (f *stagedFailovers) replenish() {
	o, leader := f.w.operator, f.w.newestLeader()
	if o == nil || leader == nil || !leader.serving() || !f.w.quiet() {
		return
	}
	switch {
	case len(leader.view.Members) < 4 && len(f.w.nodes) < 5 && !o.pending():
		o.add(apply.AimLearner)
	case leader.stat.Voters < 3:
		o.change(apply.PromoteMember, o.random(isLearner))
	}
}

// rebuildsAlone reports whether the node would be the only voter again if it rebuilt its state from its log.
func (n *node) rebuildsAlone() bool {
	return len(n.w.founders) == 1 && !n.joins && n.stat.First <= 2
}

// findMembers reports whether there is an established leader, with enough running followers to replace it.
func (f *stagedFailovers) findMembers() bool {
	f.leader, f.followers, f.learners = f.w.newestLeader(), nil, nil
	if f.leader == nil || !f.leader.serving() || f.leader.view.Term != f.leader.stat.Term {
		return false
	}
	for _, m := range shuffled(f.rng, f.leader.view.Members) {
		switch n := f.w.node(m.ID); {
		case n == nil || n == f.leader || !n.serving() || n.stat.Leader != f.leader.id:
		case m.Learner:
			f.learners = append(f.learners, n)
		default:
			f.followers = append(f.followers, n)
		}
	}
	return len(f.followers) > f.leader.stat.Voters/2
}

// failAt lets the leader fail as soon as it has sent a certain message, or after an election timeout without one.
func (f *stagedFailovers) failAt(match func(*raftpb.Message) bool) {
	f.failsAt = match
	f.after(electionTimeout, func() { f.fail(f.isolate, f.pause, f.crash) })
}

func (f *stagedFailovers) sent(n *node, m *raftpb.Message) {
	if n == f.leader && f.failsAt != nil && f.failsAt(m) {
		f.after(0, func() { f.fail(f.pause, f.pause, f.crash) }) // a cut would lose the message
	}
}

// fail lets the leader fail in one of these ways, unless it already has.
func (f *stagedFailovers) fail(ways ...func()) {
	if f.deposed {
		return
	}
	f.full, f.failsAt, f.deposed = nil, nil, true
	if f.leader.raft != nil {
		pick(f.rng, ways)()
	}
	f.after(failoverLimit, f.heal)
}

func (f *stagedFailovers) isolate() { f.w.net.isolate(f.leader) }
func (f *stagedFailovers) pause()   { f.leader.pause(failoverLimit) }
func (f *stagedFailovers) crash()   { f.leader.crash(f.rng.IntN(2) == 0) }

// restart starts the leader again as soon as its peers have noticed its exit.
func (f *stagedFailovers) restart() {
	f.crash()
	f.after(noticeLoss, f.leader.restart)
}

func (f *stagedFailovers) loseState() {
	n := f.leader
	n.crash(false)
	if !n.harmed() && n.disks.original == nil && f.w.spares(n) && n.founded() {
		n.hurt = n.rotState("state")
	}
}

func (f *stagedFailovers) reached(step raftStep, n *node) {
	switch {
	case step == firstEntryApplied && f.deposed:
		f.request(n, opUnique)
		if a := f.w.admin; a != nil && n.serving() {
			a.ask(n, a.change(), func() {})
		}
		f.after(f.writeTime(), f.heal)
	case step == walOutOfSpace && n == f.full:
		f.favour(n)
		f.fail(f.restart)
	case step == truncationReceived:
		f.request(n, opGet)
		readAuth(n, func() {})
	}
}

func (f *stagedFailovers) heal() {
	f.round++
	f.deposed = false
	if f.leader.paused {
		f.leader.resume()
	}
	f.leader.restart()
	took := f.w.net.healLinkByLink(f.leader)
	f.after(took+uniform(f.rng, time.Second/2, 3*time.Second), f.begin)
}
