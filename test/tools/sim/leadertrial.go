package sim

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

const (
	// trialBallast is so large that a node can be low on space while all its writes succeed.
	trialBallast = 256 << 10
	// reportLimit is the time in which every node receives a new report from each peer.
	reportLimit = 3 * electionTimeout / 2
	// handoverLimit is the time from a leader's reason to give way until its successor leads.
	handoverLimit = electionTimeout

	// The intervals between the puts of a load.
	busyLoad   = electionTimeout / 5
	sparseLoad = 4 * electionTimeout
	noLoad     = time.Hour
)

// leaderTrial checks when leadership moves, where it moves, and which members redirect their clients.
type leaderTrial struct {
	*grayFailure
	load    time.Duration // the mean interval between puts
	nextPut time.Duration
	low     []*node // are kept low on space
}

// leaderScenario is one kind of leaderTrial.
type leaderScenario struct {
	row       int // of the fault matrix
	name      string
	run       func(*leaderTrial)
	configure func(*raftnode.Config) // may be nil
}

// Seed 4i runs the scenario at index i, modulo their number.
var leaderScenarios = []leaderScenario{
	{53, "leaders with a hung lane", (*leaderTrial).hungLane, frequentFlushes},
	{53, "leaders with a hung data volume", (*leaderTrial).hungVolume, frequentFlushes},
	{53, "leaders that are low on space", (*leaderTrial).lowLeader, nil},
	{53, "unfit leaders without automatic placement", (*leaderTrial).unfitWithoutPlacement, manualPlacement},
	{53, "leaders that give way repeatedly", (*leaderTrial).repeatedHangs, nil},
	{54, "equally slow disks under busy load", (*leaderTrial).slowAndBusy, rareMaintenance},
	{54, "equally slow disks under little load", (*leaderTrial).slowAndQuiet, rareMaintenance},
	{54, "lanes that hang on all members", (*leaderTrial).allHang, frequentFlushes},
	{54, "clusters that are low on space", (*leaderTrial).allLow, nil},
	{54, "elections with slow disks", (*leaderTrial).slowElection, rareMaintenance},
	{54, "disks that stall on every leader", (*leaderTrial).stallsWhileLeading, nil},
	{54, "hung leaders of disconnected followers", (*leaderTrial).hungHub, nil},
	{55, "successors chosen by rank", (*leaderTrial).rankedSuccessor, nil},
	{55, "unfit successors without an alternative", (*leaderTrial).unfitSuccessor, nil},
	{55, "silent leaders", (*leaderTrial).silentLeader, nil},
	{55, "drills on a preferred leader", (*leaderTrial).repeatedDrills, nil},
	{56, "followers whose forwarded writes are lost", (*leaderTrial).lostForwards, nil},
	{56, "followers that store or apply late", (*leaderTrial).lateFollower, longLog},
	{56, "followers that return over a slow link", (*leaderTrial).returningFollower, longLog},
	{53, "leaders that receive no forwarded writes", (*leaderTrial).unreachableLeader, nil},
	{54, "links that are congested on every leader", (*leaderTrial).congestedWhileLeading, nil},
}

// Seed 16i+9 runs the scenario at index i, modulo their number, if it has an operator.
var removalScenarios = []leaderScenario{
	{55, "removed leaders beside unfit voters", (*leaderTrial).removedLeader, nil},
	{55, "pairs of members that remove themselves", (*leaderTrial).simultaneousRemovals, nil},
}

func frequentFlushes(c *raftnode.Config) { c.FlushInterval = electionTimeout / 2 }
func manualPlacement(c *raftnode.Config) { c.ManualPlacement = true }

// longLog lets followers catch up without a snapshot.
func longLog(c *raftnode.Config) {
	c.SnapshotEntries, c.CatchUpEntries, c.LogBytes, c.MaxLogBytes, c.CatchUpLogBytes = 1000, 1000, 0, 0, 0
	c.Memory = 0 // it limits the log too
}

func longLogAndManualPlacement(c *raftnode.Config) {
	longLog(c)
	manualPlacement(c)
}

// rareMaintenance avoids a flush, a log compaction or a scrub after every few writes. A slow disk delays each of their jobs here, even
// one that syncs nothing, which would multiply the time that a write takes.
func rareMaintenance(c *raftnode.Config) {
	longLog(c)
	c.FlushOps, c.ScrubRate = 0, -1
}

func leaderFloors() []floor {
	floors := []floor{faultFloor(53, unfitLeaders, 500), faultFloor(59, lastingFaultRounds, 1500), faultFloor(59, longOutages, 300)}
	floors = append(floors, faultFloor(60, lateLeaders, 100), faultFloor(60, lossesInSilence, 100))
	for _, s := range slices.Concat(leaderScenarios, removalScenarios, quorumScenarios) {
		floors = append(floors, faultFloor(s.row, s.name, 8))
	}
	return floors
}

func (w *world) leaderTrial() {
	var s leaderScenario
	switch {
	case w.seed%4 == 0:
		s = leaderScenarios[w.seed/4%uint64(len(leaderScenarios))]
	case w.seed%16 == 9 && w.operator != nil:
		s = removalScenarios[w.seed/16%uint64(len(removalScenarios))]
		w.runUntil(w.queue.now+w.opt.Heal, w.converged) // after healthTrial
	case w.seed%16 == 1, w.seed%16 == 13:
		s = quorumScenarios[w.seed/16%uint64(len(quorumScenarios))]
		w.runUntil(w.queue.now+w.opt.Heal, w.converged) // after healthTrial
	default:
		return
	}
	w.configure = func(c *raftnode.Config) {
		c.BallastBytes = trialBallast
		if s.configure != nil {
			s.configure(c)
		}
	}
	t := &leaderTrial{grayFailure: w.beginGrayFailure(nil), load: noLoad}
	if t.grayFailure == nil {
		return
	}
	w.trace.event(w.queue.now, t.lead.id, "trial: "+s.name)
	s.run(t)
	t.repair()
	t.lead = w.nodes[0] // the first leader may have been removed
	t.end()
	if w.failure != "" {
		w.failure += " (in the trial of " + s.name + ")"
	}
	w.count.Faults[s.name]++
}

// repair ends all faults.
func (t *leaderTrial) repair() {
	t.net.heal()
	t.low, t.syncTime, t.net.lose, t.net.transit = nil, nil, nil, nil
	for _, n := range t.nodes {
		n.frozen, n.hardStateHangs = false, false
		n.free()
		stalls{}.calm(n)
		if n.paused {
			n.resume()
		}
		n.restart()
	}
}

// reaches runs the load until a condition holds, and reports whether it did within a limit on the slowest clock.
func (t *leaderTrial) reaches(limit time.Duration, condition func() bool) bool {
	for end := t.queue.now + t.onSlowClock(limit); t.failure == ""; t.wait(electionTimeout / 100) {
		if t.observe(); condition() {
			return true
		}
		if t.queue.now >= end {
			break
		}
		for _, n := range t.low {
			n.fs.SetCapacity(n.fs.Used() + 3*trialBallast/4) // below one ballast, the free pages of the state file do not count
		}
		if t.load != noLoad && t.queue.now >= t.nextPut {
			t.nextPut = t.queue.now + uniform(t.rng, t.load/2, 3*t.load/2)
			if n := pick(t.rng, t.nodes); n.serving() {
				t.put(n)
			}
		}
	}
	return false
}

// pass runs the load for a while.
func (t *leaderTrial) pass(d time.Duration) { t.reaches(d, func() bool { return false }) }

func (t *leaderTrial) eventually(limit time.Duration, condition func() bool, failure string) {
	if !t.reaches(limit, condition) {
		t.violation("%s within %v: %s", failure, limit, t.check.describe())
	}
}

func (t *leaderTrial) never(length time.Duration, condition func() bool, failure string) {
	if t.reaches(length, condition) {
		t.violation("%s: %s", failure, t.check.describe())
	}
}

// highestTerm also counts the elections that had no winner.
func (t *leaderTrial) highestTerm() (term uint64) {
	for _, n := range t.nodes {
		term = max(term, n.stat.Term)
	}
	return term
}

// deposed returns a condition: the current leader has stepped down, or an election has begun.
func (t *leaderTrial) deposed() func() bool {
	lead, term := t.lead, t.lead.stat.Term
	return func() bool { return lead.stat.Leader != lead.id || t.highestTerm() > term }
}

func (t *leaderTrial) expectNoElection(length time.Duration) {
	t.never(length, t.deposed(), "the leader was deposed, although no member could do better")
}

// expectSuccessor waits until another node leads, and stores that node in t.lead.
func (t *leaderTrial) expectSuccessor(limit time.Duration) {
	t.eventually(limit, func() bool {
		next := t.newestLeader()
		if next == nil || next == t.lead {
			return false
		}
		t.lead = next
		return true
	}, "no other member took over")
}

func (t *leaderTrial) expectTermsSince(term, most uint64) {
	if terms := t.highestTerm() - term; terms > most {
		t.violation("%d terms have begun, want at most %d: %s", terms, most, t.check.describe())
	}
}

// expectWrite checks that the leader accepts a write.
func (t *leaderTrial) expectWrite(limit time.Duration) {
	t.check.demandProgress()
	t.eventually(limit, func() bool { return t.check.probed([]*node{t.lead}) }, "the leader accepted no write")
}

// transfer starts a transfer to a member, or with 0 to the best successor.
func (t *leaderTrial) transfer(to uint64) {
	t.lead.guard(func() { t.lead.raft.TransferLeadership(to, func(error) {}) })
}

func (t *leaderTrial) moveLeader(to *node) {
	t.transfer(to.id)
	t.eventually(handoverLimit, func() bool { return t.newestLeader() == to }, "a manual transfer did not finish")
	t.lead = to
}

// followers returns all nodes but the leader, in random order.
func (t *leaderTrial) followers() []*node {
	return slices.DeleteFunc(shuffled(t.rng, t.nodes), func(n *node) bool { return n == t.lead })
}

// runLow makes nodes low on space, and waits until they have noticed.
func (t *leaderTrial) runLow(nodes ...*node) {
	t.low = append(t.low, nodes...)
	t.eventually(2*time.Second, func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return !n.stat.LowOnSpace })
	}, "a node did not notice that it is low on space")
}

// prefer restarts a follower with a higher priority.
func (t *leaderTrial) prefer(n *node) {
	t.preferred = n
	n.crash(false)
	n.start()
	t.eventually(fullLimit, func() bool { return n.stat.Ready && n.stat.Leader != 0 }, "a restarted follower did not become ready")
}
