package raftnode_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// congestion delays the held messages that match a filter.
type congestion struct {
	filter filter
	ticks  int
	ages   map[*envelope]int
}

func (d *congestion) tick(t *testing.T, s *script) {
	for _, e := range s.c.network {
		if d.filter.matches(e) {
			d.ages[e]++
			e.held = d.ages[e] < d.ticks
		}
	}
	s.c.settle()
	s.play(t, "tick all")
}

// The leader's clients keep a fixed number of writes in flight. The last write of such a group is appended well before the first one
// commits, which must not make its commit look fast and the congestion intermittent.
func TestCongestedLeaderResignsUnderClosedLoopLoad(t *testing.T) {
	const delayTicks = 7
	for inFlight := 2; inFlight <= 8; inFlight++ {
		s := elected(t, "nodes=3 pings=1")
		s.play(t, "tick all n=50")
		s.c.slowPings = map[uint64]time.Duration{1: delayTicks * tick}
		s.play(t, "tick all n=10; hold from=1")
		leader, link := s.c.node(1), congestion{filter{from: 1}, delayTicks, map[*envelope]int{}}
		for ticks := 0; !strings.Contains(s.warnings.String(), "congested"); ticks++ {
			if ticks == 25 {
				t.Fatalf("with %d writes in flight, the leader has not resigned after 2.5 s", inFlight)
			}
			if leader.raft.Status().Pending < inFlight {
				s.play(t, "put 1 a=1")
			}
			link.tick(t, s)
		}
		s.expectLeader(t, 2, "release; tick all n=10")
		if !leader.stat.Redirects {
			t.Error("the former leader keeps its clients, whose responses cross the same link")
		}
	}
}

// On narrow links, forwarded writes are late for the same reason as commits, and would be late for any leader.
func TestLateForwardsBesideLateCommitsMoveNoLeader(t *testing.T) {
	s, links := elected(t, "nodes=3"), congestion{filter{kind: "MsgAppResp"}, 9, map[*envelope]int{}}
	s.play(t, "hold type=MsgAppResp; hold type=Forward; put 2 a=1; put 3 b=1")
	for range 60 {
		s.play(t, "put 1 c=1")
		links.tick(t, s)
	}
	s.expectLeader(t, 1, "release")
}

// The followers' first responses to the successor still say that their writes are late.
func TestSuccessorIsNotBlamedForLostForwards(t *testing.T) {
	elected(t, "nodes=5").expectLeader(t, 2, "cut type=Forward to=1; put 2 a=1; put 3 b=1; put 4 c=1; put 5 d=1; tick all n=60")
}

func TestLostAnnouncementIsRepeated(t *testing.T) {
	s := elected(t, "nodes=3")
	lost := 0
	s.c.onSend = func(m *peerpb.Message) {
		if m.GetResignedTerm() != 0 && lost < 2 {
			m.ResignedTerm = 0
			lost++
		}
	}
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=27")
}

// The leader that has resigned has the longest log and the shortest election timeout.
func TestResignedLeaderDoesNotWinAfterFailedElection(t *testing.T) {
	s := elected(t, "nodes=3")
	out := s.play(t, `cut type=MsgApp from=1; cut type=MsgVoteResp; put 1 a=1; tick all n=50
		heal; cut type=MsgApp from=1; tick all n=20`)
	if strings.Contains(out, "n1: leads") || !strings.Contains(out, "leads") {
		t.Errorf("want another leader:\n%s", out)
	}
}

// No leader's entries arrive, as with a wrong MTU on all hosts. The elections must not multiply with the number of voters.
func TestResignationsOfOtherMembersAddToBackoff(t *testing.T) {
	s := elected(t, "nodes=7 pings=1")
	s.c.cfg.Tick = tick / 10 // the turns are less than a tick apart
	s.play(t, "cut type=MsgApp; put 1 a=1; tick all n=6000")
	if terms := s.c.highestTerm() - 2; terms == 0 || terms > 8 {
		t.Errorf("%d terms have begun in a minute, want 1 to 8", terms)
	}
}

// Node 2 succeeds a leader that has resigned, and so takes the congestion of its own link for a shared fault.
func TestCongestedSuccessorResignsAfterTwoMinutes(t *testing.T) {
	const delayTicks = 7
	s := elected(t, "nodes=3 pings=1 flush-ticks=300")
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=35; heal; hold from=2")
	s.c.slowPings = map[uint64]time.Duration{2: delayTicks * tick}
	link := congestion{filter{from: 2}, delayTicks, map[*envelope]int{}}
	var stayed time.Duration
	for ; s.c.highestTerm() == 3 && stayed < 3*time.Minute; stayed += tick {
		if s.c.node(2).raft.Status().Pending < 4 {
			s.play(t, "put 2 a=1")
		}
		link.tick(t, s)
	}
	if stayed < 2*time.Minute || stayed > 130*time.Second {
		t.Errorf("the successor has stayed for %v, want 120 to 130 s:\n%s", stayed, s.warnings)
	}
}

// The entry fills the leader's link and delays its pings. A successor would have to send the entry again.
func TestLargeEntryIsNotCongestion(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.slowPings = map[uint64]time.Duration{1: 7 * tick}
	s.expectLeader(t, 1, "hold type=MsgApp; put 1 a="+strings.Repeat("x", 200_000)+"; tick all n=50; release")
}

func TestLargeForwardsGetTimeOnNarrowLinks(t *testing.T) {
	value := strings.Repeat("x", 100_000)
	elected(t, "nodes=3 pings=1").expectLeader(t, 1, "hold type=Forward; put 2 a="+value+"; put 3 b="+value+"; tick all n=30; release")
}

// Probing and TCP's slow start make a commit take seven round trips.
func TestCommitGetsTimeOnDistantLinks(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.roundTrip = 4 * tick
	s.expectLeader(t, 1, "tick all n=30; hold type=MsgApp; put 1 a=1; tick all n=28; release")
}

// No announcement arrives. The followers must learn of the resignation from their pings, before their election timeout.
func TestReportsAnnounceResignation(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.onSend = withoutAnnouncement
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=27")
}

// Followers that miss the announcement campaign only if the heartbeats stop.
func TestResignedLeaderFallsSilent(t *testing.T) {
	s := elected(t, "nodes=3")
	s.c.onSend = withoutAnnouncement
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=100")
}

func withoutAnnouncement(m *peerpb.Message) { m.ResignedTerm = 0 }

// The news of a resignation overtakes the last heartbeats, which must not make the followers wait for another election timeout.
func TestLateHeartbeatsDoNotRestoreResignedLeader(t *testing.T) {
	elected(t, "nodes=3 pings=1").expectLeader(t, 2, `cut type=MsgApp from=1; put 1 a=1; tick all n=18
		hold type=MsgHeartbeat; tick 1 n=6; release; tick all n=3`)
}

// Node 1 has resigned before node 2, so node 3 has the first turn. Its pre-vote must have time to arrive before the second turn.
func TestTurnsKeepTheirOrderOnDistantLinks(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.roundTrip = tick
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=80")
	s.c.cfg.Tick = tick / 10
	s.play(t, "cut type=MsgApp from=2; hold; put 2 b=1")
	links := congestion{filter{}, 5, map[*envelope]int{}}
	for range 400 {
		links.tick(t, s)
	}
	if n := s.c.node(3); n.stat.Leader != 3 || n.stat.Term != 4 {
		t.Errorf("n3 %s, want it to lead term 4", role(n.stat))
	}
}

// Nodes 1 and 2 resign in turn, and the pre-votes of the three healthy nodes are late. Node 1 must leave its turn unused, or it would win.
func TestResignerLeavesTheTurnsToAHealthyQuorum(t *testing.T) {
	s := elected(t, "nodes=5 pings=1 manual-placement=1")
	s.expectLeader(t, 2, "cut type=MsgApp from=1; put 1 a=1; tick all n=80")
	out := s.play(t, "hold type=MsgPreVote from=3; hold type=MsgPreVote from=4; hold type=MsgPreVote from=5; cut type=MsgApp from=2; put 2 b=1")
	for ticks := 0; s.c.node(3).stat.Leader == 2 && ticks < 200; ticks++ {
		out += s.play(t, "tick all")
	}
	out += s.play(t, "tick all n=8; release; tick all n=20")
	if n := s.c.node(3); n.stat.Leader < 3 || n.stat.Term != 4 {
		t.Errorf("n3 %s, want a healthy node to lead term 4:\n%s", role(n.stat), out)
	}
}
