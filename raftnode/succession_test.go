package raftnode_test

import (
	"strings"
	"testing"
)

// preferringSecond is like elected, but node 2 has the highest priority.
func preferringSecond(t *testing.T, settings string) *script {
	s := elected(t, "pings=1 manual-placement=1 "+settings)
	s.c.cfg.LeaderPriority = 1
	s.expectLeader(t, 1, "crash 2; open 2; tick all n=20")
	return s
}

// expectWinner runs commands, by the end of which a node must have won the election of term 3.
func (s *script) expectWinner(t *testing.T, id uint64, commands string) {
	t.Helper()
	out := s.play(t, commands)
	if n := s.c.node(id); n.stat.Leader != id || n.stat.Term != 3 {
		t.Errorf("n%d: %s, want it to lead term 3:\n%s%s", id, role(n.stat), out, s.warnings)
	}
}

// A transfer to node 2 would pause writes for an election timeout, or elect a leader whose entries get lost.
func TestTransferAvoidsFaultyPreferredVoter(t *testing.T) {
	for name, fault := range map[string]string{
		"lost state":    "cut type=SnapshotChunk; damaged 2; tick all n=5",
		"hung flush":    "hold-lane 2 flush; put 1 a=1; tick all n=80",
		"lost forwards": "cut type=Forward from=2; cut type=MsgApp from=2; put 2 a=1; tick all n=30",
		"lagging":       "hold type=MsgApp to=2; put 1 a=1; tick all n=25",
		"just frozen":   "pause 2; tick 1 3 n=5",
	} {
		t.Run(name, func(t *testing.T) { preferringSecond(t, "nodes=3").expectWinner(t, 3, fault+"; transfer 1") })
	}
}

// Node 2 has the most links, which take precedence over its latency. Only its seal hangs, so it still keeps up.
func TestTransferAvoidsHungWAL(t *testing.T) {
	elected(t, "nodes=5 pings=1").expectWinner(t, 3, "cut from=4 to=3; cut from=4 to=5; put 1 a=1; hold-lane 2 wal; tick all n=50; transfer 1")
}

// Writes would pause while node 2 catches up.
func TestTransferPrefersLongestLog(t *testing.T) {
	elected(t, "nodes=3 pings=1").expectWinner(t, 3, "hold type=MsgApp to=2; put 1 a=1; tick all n=5; transfer 1")
}

// No target takes over. Each futile attempt delays the resignation of the hung leader by an election timeout.
func TestFailingHandoverEndsAfterTwoAttempts(t *testing.T) {
	elected(t, "nodes=5 pings=1").expectWinner(t, 2, "cut type=MsgTimeoutNow; hold-lane 1 wal; put 1 a=1; tick all n=38")
}

func TestTransferDoesNotWaitForVoterThatIsDown(t *testing.T) {
	out := elected(t, "nodes=3 pings=1").play(t, "crash 3; tick all n=20; cut type=MsgTimeoutNow; transfer 1; tick all n=12; put 1 a=1")
	if !strings.Contains(out, "put a: done") {
		t.Errorf("writes still pause after the only reachable target has failed:\n%s", out)
	}
}

// Node 1 is low on space, and has drawn the shortest election timeout. The pre-vote of node 3 takes 250 ms to arrive.
func TestRaftTimerDoesNotOvertakeFirstTurn(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.roundTrip = 5 * tick
	s.expectLeader(t, 2, "transfer 1 to=2; disk 1 free=19999; tick 3 1 2 n=20")
	s.c.cfg.Tick = tick / 10 // the turns are less than a tick apart
	if out := s.play(t, "crash 2; hold type=MsgPreVote; tick 3 1 n=126; release"); !strings.Contains(out, "n3: leads in term 4") {
		t.Errorf("the member with space has not won:\n%s", out)
	}
}

// Node 2 notices the exit 100 ms after the other voters. With automatic placement, another winner would mean a second leader change.
func TestOutrankedVotersWaitForPreferredVoter(t *testing.T) {
	s := preferringSecond(t, "nodes=5")
	s.c.cfg.Tick = tick / 10
	s.expectLeader(t, 2, "crash 1; gone node=1 for=3; gone node=1 for=4; gone node=1 for=5; tick all n=10; gone node=1 for=2; tick all n=2")
}

// Node 2 lacks the last entry, which its pre-vote shows. The failover must still take no more than 50 ms.
func TestOutrankedVoterDoesNotWaitForShorterLog(t *testing.T) {
	s := preferringSecond(t, "nodes=3")
	s.c.cfg.Tick = tick / 10
	s.expectLeader(t, 3, "cut type=MsgApp from=1 to=2; put 1 a=1; crash 1; gone node=1 for=2; gone node=1 for=3; tick all n=5")
}

// The response to the first pre-vote of node 2 waits for the WAL of node 3, and the later pre-votes get lost.
func TestOwedPreVoteResponseSplitsNoVote(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.c.cfg.Tick = tick / 10
	s.expectLeader(t, 2, `hold-lane 3 wal; put 1 a=1; crash 1; gone node=1 for=2; gone node=1 for=3; tick all n=2
		cut type=MsgPreVote from=2; tick all n=40; heal; release-lane 3 wal`)
}
