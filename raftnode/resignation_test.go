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
