package sim

import (
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// The scenarios in this file check L1 while a disk fault lasts, and that the rules which keep L1 do nothing without a healthy quorum.

// Seeds 16i+1 and 16i+13 run the scenario at index i, modulo their number.
var quorumScenarios = []leaderScenario{
	{58, "leaders that block an unheard quorum", (*leaderTrial).unheardQuorum, longLog},
	{58, "leaders that block an unheard quorum without automatic placement", (*leaderTrial).unheardQuorum, longLogAndManualPlacement},
	{58, "members that cannot apply their own alarm", (*leaderTrial).unappliedAlarm, longLog},
	{54, "equally slow disks while a voter is down", (*leaderTrial).slowWithVoterDown, rareMaintenance},
}

// spare returns as many of these followers as can fail without the loss of quorum.
func (t *leaderTrial) spare(followers []*node) []*node { return followers[:(len(t.nodes)-1)/2] }

func (t *leaderTrial) cutFromLeader(n *node) {
	t.net.cut[link{t.lead.id, n.id}], t.net.cut[link{n.id, t.lead.id}] = true, true
}

func (t *leaderTrial) unheardQuorum() {
	if t.rng.IntN(2) == 0 {
		t.moveLeader(t.another(t.lead))
	}
	if len(t.nodes) == 5 && t.rng.IntN(4) > 0 {
		t.hungFollowerBesideCuts()
	} else {
		t.hungLeaderBesideRestarts()
	}
	start := t.queue.now
	t.expectSuccessor(writeLimit)
	t.expectWrite(writeLimit - min(writeLimit, t.queue.now-start))
	t.expectNoElection(impairedLimit)
}

// hungLeaderBesideRestarts starts followers that the leader cannot admit. While those followers are down, the leader has to stay
// and serve reads.
func (t *leaderTrial) hungLeaderBesideRestarts() {
	t.pass(impairedLimit) // the links of a member that has just booted are not known yet
	down := t.spare(t.followers())
	for _, n := range down {
		n.kill()
	}
	t.pass(uniform(t.rng, 0, impairedLimit))
	t.lead.stall(peersLane, time.Hour)
	t.hangLeader("wal")
	t.load = electionTimeout / 2
	t.expectNoElection(writeLimit)
	for _, n := range down {
		n.frozen = false
		n.start()
	}
}

// hungFollowerBesideCuts leaves the leader a quorum that responds to heartbeats, but cannot commit.
func (t *leaderTrial) hungFollowerBesideCuts() {
	followers := t.followers()
	followers[0].stall("wal", time.Hour)
	t.put(t.lead)
	t.expectNoElection(impairedLimit)
	t.cutFromLeader(followers[1])
	t.cutFromLeader(followers[2])
	t.put(t.lead)
	t.load = pick(t.rng, []time.Duration{busyLoad, noLoad})
}

// unappliedAlarm makes the quorum need a follower that is low on space and applies nothing. Its alarm must last exactly as long as that need.
func (t *leaderTrial) unappliedAlarm() {
	followers := t.followers()
	full, down := followers[0], t.spare(followers[1:])
	raised := func() bool { return t.lead.view.HasAlarm(apply.Alarm{Member: full.id, Type: pb.AlarmType_NOSPACE}) }
	cleared := func() bool { return !raised() }
	full.stall("apply", time.Hour)
	t.runLow(full)
	for _, n := range down {
		n.kill()
	}
	t.eventually(fullLimit, raised, "a needed member that is low on space raised no alarm")
	t.never(writeLimit, cleared, "the alarm of a needed member was cleared")
	for _, n := range down {
		n.frozen = false
		n.start()
	}
	t.eventually(writeLimit-electionTimeout, cleared, "a quorum has space, and the alarm of another member was not cleared")
	t.expectWrite(electionTimeout)
	t.never(writeLimit, raised, "the alarm of a member that is not needed was raised again")
}

func (t *leaderTrial) slowWithVoterDown() {
	t.load = pick(t.rng, []time.Duration{electionTimeout, sparseLoad})
	t.another(t.lead).kill()
	t.pass(uniform(t.rng, 0, impairedLimit))
	each := pick(t.rng, []time.Duration{2 * electionTimeout, 10 * electionTimeout})
	t.slowAllDisks(each)
	t.expectNoElection(time.Minute)
	t.load, t.syncTime = noLoad, nil
	t.pass(3 * each) // for the jobs that are queued
}
