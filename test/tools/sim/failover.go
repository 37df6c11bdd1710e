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
//  1. Some messages are lost while clients are busy, so that the members disagree about the log, the commit index or a lease.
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
	failsAt   func(*raftpb.Message) bool // the leader fails when it has sent such a message; nil unless stage 2 waits for one
	deposed   bool                       // stage 3 waits for a successor
	round     int                        // grows when a failover ends, which cancels its timers
}

const (
	failoversWithEntries  = "failovers with uncommitted entries"
	failoversWithReads    = "failovers with lost acknowledgements and pending reads"
	failoversWithRenewals = "failovers after a renewal that a follower missed"

	failoverLimit = 4 * electionTimeout // for the election of a successor
)

func (*stagedFailovers) draw(rng *rand.Rand, o *Options) {
	grows := o.Nodes == 1 && o.MemberChanges
	o.StagedFailovers = rng.IntN(3) == 0 || grows
	if o.StagedFailovers { // under all the other faults, many clusters rarely have a leader to depose
		o.QuietStart = uniform(rng, 0, o.Faulty*2/3)
	}
	if grows && rng.IntN(2) == 0 {
		o.SnapshotEntries += 500 // a lost state is then rebuilt from a log that begins with a single voter
	}
}

func (*stagedFailovers) floors() []floor {
	return []floor{faultFloor(49, failoversWithEntries, 500), faultFloor(49, failoversWithReads, 200), faultFloor(49, failoversWithRenewals, 200)}
}

func (f *stagedFailovers) plan(w *world) {
	if !w.opt.StagedFailovers {
		return
	}
	f.w, f.rng = w, rand.New(rand.NewPCG(w.seed, 0x91))
	w.atStep = append(w.atStep, f.reached)
	w.net.observe = f.sent
	f.after(uniform(f.rng, time.Second, 5*time.Second), f.begin)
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
	if !f.findMembers() {
		f.after(electionTimeout/2, f.begin)
		return
	}
	name, stage := failoversWithEntries, f.strandEntries
	switch small := len(f.followers) == 2; { // only then does a follower commit by itself, or confirm a renewal alone
	case f.rng.IntN(8) == 0, small && len(f.learners) > 0 && f.rng.IntN(2) == 0:
		name, stage = failoversWithReads, f.strandReads
	case f.rng.IntN(8) == 0, small && f.w.operator != nil && f.rng.IntN(2) == 0:
		name, stage = failoversWithRenewals, f.strandRenewal
	}
	f.w.count.Faults[name]++
	f.w.trace.event(f.w.queue.now, f.leader.id, name)
	stage()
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

// strandEntries cuts a quorum off from the leader, and the remaining followers a little later. Clients keep writing, so the minority's
// logs end with different numbers of entries that will be overwritten.
func (f *stagedFailovers) strandEntries() {
	const writing = 600 * time.Millisecond
	quorum := f.leader.stat.Voters/2 + 1
	for _, n := range f.followers[quorum:] {
		f.w.net.isolate(n)
	}
	f.w.net.isolate(f.leader)
	for _, n := range f.followers[quorum:] {
		f.w.net.connect(f.leader, n)
		f.after(uniform(f.rng, writing/4, writing*3/4), func() { f.w.net.isolate(n) })
	}
	for range 5 + f.rng.IntN(35) {
		f.after(uniform(f.rng, 0, writing), func() { f.request(f.leader, opUnique) })
	}
	f.after(writing, func() { f.fail(f.isolate, f.isolate, f.pause, f.crash, f.loseState) })
}

// strandReads keeps the leader from learning of commits while clients write through the followers. The leader then fails while it
// confirms a read.
func (f *stagedFailovers) strandReads() {
	for _, n := range f.followers {
		f.w.net.drop(link{n.id, f.leader.id}, "MsgAppResp", failoverLimit)
		f.w.net.drop(link{n.id, f.leader.id}, "MsgApp", failoverLimit)
		f.request(n, opUnique)
	}
	f.after(f.writeTime(), func() {
		for _, n := range slices.Concat(f.learners, f.followers) {
			f.request(n, opGet)
		}
		f.failAt(func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) > 0 })
	})
}

// strandRenewal renews a lease without one follower, which is then the likely successor. If the seed changes members, the leader fails
// while it takes the vote from another follower.
func (f *stagedFailovers) strandRenewal() {
	w, missed := f.w, f.followers[0]
	h := &holder{l: w.hold, name: "holder during a failover"}
	h.grantFor(f.leader, maxLeaseTTL*time.Second)
	age := uniform(f.rng, time.Second, 3*time.Second)
	f.after(age, func() {
		w.net.drop(link{f.leader.id, missed.id}, "LeaseRound", failoverLimit)
		if h.lease != nil && f.leader.serving() {
			h.renew(f.leader, h.lease)
		}
	})
	f.after(age+f.writeTime(), func() {
		for _, n := range f.followers[1:] {
			w.net.drop(link{n.id, missed.id}, "MsgPreVote", failoverLimit)
		}
		f.failAt(func(m *raftpb.Message) bool {
			return slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryConfChange })
		})
		if w.operator != nil {
			kind := pick(f.rng, []apply.ChangeKind{apply.DemoteMember, apply.RemoveMember})
			w.operator.ask(f.leader, &apply.Change{Kind: kind, Member: f.followers[1].id}, nil)
		}
	})
}

// writeTime is enough for most writes through a follower.
func (f *stagedFailovers) writeTime() time.Duration {
	return 6 * (f.w.opt.DelayMean + f.w.opt.LaneTime)
}

func (f *stagedFailovers) request(n *node, kind opKind) {
	if n.serving() {
		f.w.load.attempt(n, kind)
	}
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
	f.failsAt, f.deposed = nil, true
	if f.leader.raft != nil {
		pick(f.rng, ways)()
	}
	f.after(failoverLimit, f.heal)
}

func (f *stagedFailovers) isolate() { f.w.net.isolate(f.leader) }
func (f *stagedFailovers) pause()   { f.leader.pause(failoverLimit) }
func (f *stagedFailovers) crash()   { f.leader.crash(f.rng.IntN(2) == 0) }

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
	took := f.w.net.healLinkByLink(f.leader)
	f.after(took+uniform(f.rng, time.Second/2, 3*time.Second), f.begin)
}
