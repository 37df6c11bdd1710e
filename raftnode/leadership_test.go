package raftnode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// elected starts a cluster in which node 1 leads term 2.
func elected(t *testing.T, settings string) *script {
	return play(t, "cluster ballast-bytes=10000 "+settings+"; tick all n=20")
}

// expectLeader runs commands, after which node 1 must have kept term 2, or another leader must have won the only election.
func (s *script) expectLeader(t *testing.T, leader uint64, commands string) {
	t.Helper()
	out, term := s.play(t, commands), uint64(3)
	if leader == 1 {
		term = 2
	}
	for _, n := range s.c.up() {
		if n.stat.Leader != leader || n.stat.Term != term {
			t.Fatalf("n%d: %s, want leader n%d in term %d\n%s%s", n.id, role(n.stat), leader, term, out, s.warnings)
		}
	}
}

func holdEverywhere(lane string) string {
	return fmt.Sprintf("hold-lane 1 %[1]s; hold-lane 2 %[1]s; hold-lane 3 %[1]s;", lane)
}

func TestLeaderGivesWayOnEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		settings, fault string
		leader          uint64
	}{
		"WAL":           {"", "hold-lane 1 wal; put 1 a=1; tick all n=12", 2},
		"WAL in a seal": {"", "put 1 a=1; hold-lane 1 wal; tick all n=15; put 2 b=1; tick all n=3", 2},
		"flush":         {"flush-ticks=600 flush-ops=20", "hold-lane 1 flush; fill 1 n=20; tick all n=50; put 1 b=1; tick all n=30", 2},
		"apply":         {"pings=1", "hold-lane 1 apply; put 2 a=1; tick all n=35", 2},
		"space":         {"", "disk 1 free=19999; tick all n=30", 2},
		"forwarding":    {"", "cut type=Forward to=1; put 2 a=1; put 3 b=1; tick all n=30", 2},
		"WAL during a snapshot": {"snapshot-entries=20 catch-up-entries=5", `crash 3; tick all n=10; fill 1 n=40; tick all n=2
			hold type=SnapshotChunk; open 3; tick all n=5; hold-lane 1 wal; put 1 a=1; tick all n=15`, 2},

		"all WALs":                 {"", holdEverywhere("wal") + "put 1 a=1; tick all n=100", 1},
		"all WALs in a seal":       {"", "put 1 a=1;" + holdEverywhere("wal") + "tick all n=30; put 1 b=1; tick all n=70", 1},
		"all WALs, and a stop":     {"", "put 1 a=1;" + holdEverywhere("wal") + "tick all n=15; transfer 1; tick all n=100", 1},
		"target with a hung flush": {"", "hold-lane 2 flush; put 1 a=1; tick all n=80; transfer 1 to=2; tick all n=20", 1},
		"all flushes":              {"", holdEverywhere("flush") + "put 1 a=1; tick all n=50; put 1 b=1; tick all n=100", 1},
		"all applies":              {"pings=1", holdEverywhere("apply") + "put 1 a=1; tick all n=100", 1},
		"two WALs":                 {"", "hold-lane 1 wal; hold-lane 3 wal; put 1 a=1; tick all n=100", 1},
		"space on two members":     {"", "disk 1 free=19999; tick all n=10; disk 3 free=19999; tick all n=100", 1},
		"space, manual":            {"manual-placement=1", "disk 1 free=19999; tick all n=100", 1},
		"followers cut apart":      {"pings=1", "cut from=2 to=3; cut from=3 to=2; tick all n=100; hold-lane 1 wal; put 1 a=1; tick all n=100", 1},
		"one cannot forward":       {"", "cut type=Forward from=3; put 3 a=1; tick all n=100", 1},
	} {
		t.Run(name, func(t *testing.T) { elected(t, "nodes=3 "+tc.settings).expectLeader(t, tc.leader, tc.fault) })
	}
}

func TestWritesContinueWhileFullLeaderHandsOver(t *testing.T) {
	s := elected(t, "nodes=3")
	out := s.play(t, "disk 1 free=19999"+strings.Repeat("; tick all; put 1 a=1", 40))
	if strings.Count(out, "put a: done") != 40 || !strings.Contains(out, "n2: leads") {
		t.Errorf("want 40 successful puts and a new leader:\n%s", out)
	}
}

func TestUnfitSuccessorComesLast(t *testing.T) {
	for name, end := range map[string]string{
		"stop":    "transfer 1",
		"removal": "remove-member 1 1",
		"silence": "crash 1; tick all n=110",
		"exit":    "crash 1; gone node=1 for=2; gone node=1 for=3; tick all n=10",
	} {
		for low, want := range map[string]uint64{"disk 2 free=19999": 3, "disk 2 free=19999; disk 3 free=19999": 2} {
			t.Run(fmt.Sprint(name, "/", want), func(t *testing.T) {
				s := elected(t, "nodes=3 pings=1")
				s.play(t, low+"; tick all n=20")
				s.c.cfg.Tick = tick / 10 // the turns are less than a tick apart
				s.expectLeader(t, want, end)
			})
		}
	}
}

func TestCampaignFollowsElectionTimeout(t *testing.T) {
	s := elected(t, "nodes=5")
	s.c.cfg.Tick = tick / 10 // so that the leader's last message arrives between two ticks of the nodes
	if out := s.play(t, "tick all n=5; put 1 a=1; crash 1; tick all n=99"); strings.Contains(out, "without a leader") {
		t.Fatalf("a follower gave up before the election timeout:\n%s", out)
	}
	s.expectLeader(t, 2, "tick all n=3")
}

func TestDelayedPreVoteResponseDoesNotSplitVote(t *testing.T) {
	elected(t, "nodes=3").expectLeader(t, 2, "put 1 a=1; crash 1; hold-lane 3 wal; tick all n=13; release-lane 3 wal")
}

func TestElectionWithSlowVotes(t *testing.T) {
	elected(t, "nodes=3").expectLeader(t, 2, holdEverywhere("wal")+`crash 1; tick all n=11
		tick all n=24; step-lane 2 wal; tick all n=24; step-lane 3 wal`)
}

func TestElectionWithOneSlowVoter(t *testing.T) {
	s := elected(t, "nodes=3")
	out := s.play(t, "hold-lane 3 wal; crash 1; tick all n=11"+strings.Repeat("; tick all n=24; step-lane 3 wal", 2))
	if !strings.Contains(out, "n2: leads in term 4") {
		t.Errorf("the second campaign did not wait for a vote that takes 2.4 election timeouts:\n%s", out)
	}
}

func TestLateVoteStartsNextCampaign(t *testing.T) {
	out := elected(t, "nodes=3").play(t, "hold-lane 3 wal; crash 1; tick all n=35; step-lane 3 wal")
	if !strings.Contains(out, "n2: Candidate without a leader in term 4") {
		t.Errorf("the candidate did not repeat the pre-vote that the slow voter had ignored:\n%s", out)
	}
}

// The second fast member times out while the slow voter saves its vote for the first.
func TestRivalDoesNotOvertakeSlowVote(t *testing.T) {
	s := elected(t, "nodes=5")
	out := s.play(t, "hold-lane 5 wal; crash 4; crash 1; tick all n=11"+strings.Repeat("; tick all n=24; step-lane 5 wal", 2))
	if !strings.Contains(out, "n2: leads in term 4") || strings.Contains(out, "term 5") {
		t.Errorf("the second campaign did not end the election:\n%s", out)
	}
}

func TestLeavingMembersDoNotElectEachOther(t *testing.T) {
	for name, requests := range map[string]string{
		"at once":  "pause 1; remove-member 1 1; remove-member 2 2; resume 1",
		"in order": "tick all n=30; remove-member 1 1; remove-member 2 2",
	} {
		t.Run(name, func(t *testing.T) {
			s := play(t, "cluster nodes=5; tick all n=10; add-user 1 u; hold type=MsgTimeoutNow")
			out := s.play(t, requests+strings.Repeat("; step type=MsgTimeoutNow; tick all", 30))
			if strings.Count(out, "leads in term") > 2 || strings.Count(out, ": done") != 2 {
				t.Errorf("want two removals with at most two elections:\n%s", out)
			}
		})
	}
}

// Parallel shutdown hooks remove all members at once. The last one has to stay.
func TestAllMembersRemoveThemselves(t *testing.T) {
	s := play(t, "cluster nodes=3; tick all n=10; add-user 1 u; hold type=MsgTimeoutNow")
	out := s.play(t, "pause 1; remove-member 1 1; remove-member 2 2; remove-member 3 3; resume 1"+
		strings.Repeat("; step type=MsgTimeoutNow; tick all", 30))
	if strings.Count(out, "leads in term") > 1 || strings.Count(out, ": done") != 2 {
		t.Errorf("want two removals with at most one election:\n%s", out)
	}
}

func TestHungFlushIsDiskStall(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, "hold-lane 3 flush; put 1 a=1; tick all n=80")
	if st := s.c.node(3).raft.Status(); st.DiskStall < 7*time.Second || !strings.Contains(s.warnings.String(), "state file") {
		t.Errorf("the stall is %v, and the server log has:\n%s", st.DiskStall, s.warnings)
	}
	s.play(t, "release-lane 3 flush; tick all")
	if st := s.c.node(3).raft.Status(); st.DiskStall != 0 || st.DiskStalls != 1 {
		t.Errorf("after the flush the stall is %v, and %d stalls are counted", st.DiskStall, st.DiskStalls)
	}
}

// The flush hangs first and ends first, so the last job of the stall is younger than the stall.
func TestStallDurationCoversOverlappingJobs(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, "hold-lane 3 flush; put 1 a=1; tick all n=80; hold-lane 3 wal; put 1 b=1; tick all n=20")
	want := fmt.Sprint("disk stall is over: elapsed=", s.c.node(3).raft.Status().DiskStall+time.Second)
	s.play(t, "release-lane 3 flush; tick all n=10; release-lane 3 wal")
	if !strings.Contains(s.warnings.String(), want) {
		t.Errorf("the server log lacks %q:\n%s", want, s.warnings)
	}
}

// An idle leader gives a follower whose seal hangs no evidence that its own disk is faster.
func TestHungSealImpairsOnlyAfterAWrite(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, "put 1 a=1; hold-lane 3 wal; tick all n=30")
	if st := s.c.node(3).raft.Status(); st.DiskStall == 0 || st.Impaired {
		t.Errorf("beside an idle leader: stall %v, impaired %t; want only a stall", st.DiskStall, st.Impaired)
	}
	s.play(t, "put 1 b=1; tick all n=3")
	if !s.c.node(3).raft.Status().Impaired {
		t.Error("the follower is not impaired, although the other members have stored a write")
	}
}

func TestLostForwards(t *testing.T) {
	s := elected(t, "nodes=3")
	expect := func(commands string, impaired bool, obstacle peerpb.Obstacle) {
		t.Helper()
		s.play(t, commands)
		if st := s.c.node(3).raft.Status(); st.Impaired != impaired || st.Obstacle != obstacle {
			t.Fatalf("after %q: impaired %t, obstacle %v; want %t, %v", commands, st.Impaired, st.Obstacle, impaired, obstacle)
		}
	}
	expect("cut type=Forward; put 3 a=1; tick all n=15", false, peerpb.Obstacle_NONE)
	expect("tick all n=10", true, peerpb.Obstacle_NONE)
	expect("cancel 3 a; tick all n=100", true, peerpb.Obstacle_NOT_FORWARDING)
	expect("heal; tick all n=10", false, peerpb.Obstacle_NONE)
}

func TestReturningFollowerGetsBacklogOnce(t *testing.T) {
	s, sent := elected(t, "nodes=3"), 0
	s.play(t, "unreachable 1 3; crash 3; fill 1 n=20; open 3; hold type=MsgApp to=3")
	s.c.onSend = func(m *peerpb.Message) { sent += len(m.GetRaft().GetEntries()) }
	s.play(t, strings.Repeat("tick all; get 1 a;", 10)+"release")
	if got, want := s.c.node(3).stat.Applied, s.c.node(1).stat.Applied; sent != 20 || got != want {
		t.Errorf("the follower was sent %d entries for a backlog of 20, and has applied %d of %d", sent, got, want)
	}
}

// The target needs longer to save its vote than raft waits for a transfer. A write that arrives meanwhile must not make it lose.
func TestTransferWithSlowDisks(t *testing.T) {
	const releaseAll = "release-lane 1 wal; release-lane 2 wal; release-lane 3 wal;"
	slowWrites := strings.Repeat(holdEverywhere("wal")+"put 1 a=1; tick all n=8;"+releaseAll, 5)
	elected(t, "nodes=3 pings=1").expectLeader(t, 2, slowWrites+"hold-lane 2 wal; transfer 1 to=2; put 1 b=1; tick all n=16;"+releaseAll)
}

func TestNearlyFullLeaderWithoutSuccessorRejectsPuts(t *testing.T) {
	s := elected(t, "nodes=3")
	s.expectLeader(t, 1, "hold-lane 2 apply; hold-lane 3 apply; put 1 a=1; tick all n=20; disk 1 free=19999; tick all n=60")
	if out := s.play(t, "put 1 b=1"); !strings.Contains(out, "space") {
		t.Errorf("the put was not rejected for lack of space: %s", out)
	}
}

func TestLargeEntryGetsTimeDuringWALStall(t *testing.T) {
	elected(t, "nodes=3").expectLeader(t, 1, "hold-lane 1 wal; hold type=MsgApp; put 1 a="+strings.Repeat("x", 300_000)+"; tick all n=60")
}

func TestLatePreVoteResponsesSplitNoVote(t *testing.T) {
	elected(t, "nodes=3").expectLeader(t, 2, `crash 1; hold type=MsgPreVote; hold type=MsgPreVoteResp; hold type=MsgVote; tick all n=11
		step type=MsgPreVote to=2; step type=MsgPreVote to=3; tick all; step type=MsgPreVoteResp n=2; release`)
}
