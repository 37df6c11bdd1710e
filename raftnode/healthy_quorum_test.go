package raftnode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// cutBoth returns the commands that cut the links between node 1 and other nodes.
func cutBoth(ids ...int) (commands string) {
	for _, id := range ids {
		commands += fmt.Sprintf("cut from=1 to=%[1]d; cut from=%[1]d to=1;", id)
	}
	return commands
}

// Node 3 leads three times and restarts each time, so placement waits for 30 minutes before it chooses that node.
var restartsOfThirdNode = strings.Repeat(`transfer 1 to=3; tick all n=10; crash 3; gone node=3 for=1; gone node=3 for=2; tick all n=30
	open 3; tick all n=30;`, 3)

// expectWriteWithin sends a put through a node once a second, until one succeeds.
func (s *script) expectWriteWithin(t *testing.T, through, seconds int) {
	t.Helper()
	s.expectWriteDuring(t, "", through, seconds)
}

// expectWriteDuring is like expectWriteWithin, and plays the commands of load before each put.
func (s *script) expectWriteDuring(t *testing.T, load string, through, seconds int) {
	t.Helper()
	var out string
	for second := range seconds {
		if out += s.play(t, fmt.Sprintf("%s; put %d probe=1; tick all n=10", load, through)); strings.Contains(out, "put probe: done") {
			t.Logf("a write succeeded within %d s", second+1)
			return
		}
	}
	t.Fatalf("a healthy quorum accepted no write within %d s:\n%s%s%s", seconds, out, s.play(t, "status all"), s.warnings)
}

// handOverRepeatedly makes node 1 give way and lead again a number of times, each of which doubles its backoff.
func (s *script) handOverRepeatedly(t *testing.T, times uint64) {
	t.Helper()
	for range times {
		s.play(t, "hold-lane 1 wal; put 1 a=1; tick all n=50; release-lane 1 wal; tick all n=10")
		s.play(t, fmt.Sprintf("transfer %d to=1; tick all n=50", s.c.node(3).stat.Leader))
	}
	if n := s.c.node(1); n.stat.Leader != 1 || n.stat.Term != 2+2*times {
		t.Fatalf("after %d handovers, n1 %s", times, role(n.stat))
	}
}

// In each case, node 3 belongs to a healthy, connected quorum, of which node 1, the leader, does not hear every member.
//
// A leader with a hung disk cannot admit a restarted follower. The harness admits each message separately, so a cut stands for that.
func TestLeaderDoesNotBlockUnheardQuorum(t *testing.T) {
	histories := map[string]struct{ settings, commands string }{
		"after restarts":    {"pings=1", restartsOfThirdNode},
		"after move-leader": {"pings=1", "transfer 1 to=2; tick all n=10; transfer 2 to=1; tick all n=10"},
		"manual placement":  {"pings=1 manual-placement=1", ""},
		"without pings":     {"", ""},
	}
	for fault, tc := range map[string]struct{ settings, commands string }{
		"hung leader":                 {"nodes=3", cutBoth(2) + "tick all n=12; hold-lane 1 wal"},
		"hung leader of five":         {"nodes=5", "crash 5;" + cutBoth(2) + "tick all n=12; hold-lane 1 wal"},
		"hung leader after a commit":  {"nodes=3", "hold-lane 1 wal; put 1 a=1;" + cutBoth(2)},
		"hung follower":               {"nodes=5", "hold-lane 2 wal; put 3 a=1; tick all n=30;" + cutBoth(4, 5)},
		"hung follower, one-way cuts": {"nodes=5", "hold-lane 2 wal; put 3 a=1; tick all n=30; cut from=1 to=4; cut from=1 to=5"},
		"full follower":               {"nodes=5", "fail 2 kind=write name=wal full; put 3 a=1; tick all n=30;" + cutBoth(4, 5)},
	} {
		for name, history := range histories {
			t.Run(fault+"/"+name, func(t *testing.T) {
				s := elected(t, tc.settings+" "+history.settings)
				s.play(t, history.commands)
				if n := s.c.node(1); n.stat.Leader != 1 {
					t.Fatalf("before the fault, n1 %s", role(n.stat))
				}
				s.play(t, tc.commands)
				s.expectWriteWithin(t, 3, 10)
			})
		}
	}
}

func TestLeaderWithHungApplyDoesNotBlockUnheardQuorum(t *testing.T) {
	for _, load := range []string{"put 1 a=1; tick all n=100", strings.Repeat("put 3 a=1; tick all n=10;", 10)} {
		elected(t, "nodes=3 pings=1 manual-placement=1").expectLeader(t, 3, cutBoth(2)+"hold-lane 1 apply;"+load)
	}
}

// The state files of all members hang, and the leader is only the first whose applies wait for that.
func TestLeaderStaysWhileAllStateFilesHang(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 flush-ticks=10")
	s.expectLeader(t, 1, holdEverywhere("flush")+"put 1 a=1; tick all n=30; hold-lane 1 apply; put 1 b=1; tick all n=300")
}

// These faults let commits advance, or give the leader nothing to commit.
func TestLeaderHandsOverToUnheardQuorum(t *testing.T) {
	for name, tc := range map[string]struct{ settings, fault string }{
		"leader is low on space":    {"nodes=3", cutBoth(2) + "disk 1 free=19999"},
		"follower is low on space":  {"nodes=5 manual-placement=1", cutBoth(4, 5) + "disk 2 free=19999"},
		"forwarded writes are lost": {"nodes=3 manual-placement=1", cutBoth(2) + "cut type=Forward to=1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, tc.settings+" pings=1")
			s.play(t, restartsOfThirdNode+tc.fault+"; tick all n=15")
			s.expectWriteWithin(t, 3, 8)
		})
	}
}

// The leader hears node 2 too rarely to count on it, and too often to be sure that it is cut off.
func TestFullLeaderHandsOverBesideFlappingLink(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	out := s.play(t, "disk 1 free=19999;"+strings.Repeat(cutBoth(2)+"tick all n=28; heal; tick all n=2;", 2))
	if leader := s.c.node(3).stat.Leader; leader == 1 {
		t.Errorf("n1 still leads:\n%s", out)
	}
}

// Node 2 is stuck only because this leader's entries do not reach it.
func TestFullLeaderHandsOverBesideLostEntries(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "cut type=MsgApp from=1 to=2; put 1 a=1; tick all n=100; disk 1 free=19999; tick all n=15")
	s.expectWriteWithin(t, 3, 8)
}

// Node 2 has space again, which the leader cannot learn. The alarm rejects puts, so no write waits that would start the watchdog.
func TestAlarmOfUnheardMemberDoesNotBlockQuorum(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgApp from=1 to=3; put 1 a=1; tick all n=100; disk 2 free=19999")
	s.awaitAlarm(t, 1)
	s.play(t, cutBoth(2)+"disk 2 free=90000; tick all n=90")
	s.expectWriteWithin(t, 3, 1)
}

// Node 2 stores entries, but its heartbeat responses get lost. The deletes pass the alarm and commit, so the watchdog sees no stall.
// Earlier attempts delay the handover for space by 32 s.
func TestAlarmOfUnheardMemberEndsWhileDeletesCommit(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.handOverRepeatedly(t, 5)
	s.play(t, "cut type=MsgApp from=1 to=3; put 1 a=1; tick all n=100; disk 2 free=19999")
	s.awaitAlarm(t, 2)
	s.play(t, "cut type=MsgHeartbeatResp from=2 to=1; disk 2 free=90000")
	s.expectWriteDuring(t, "delete 1 a", 2, 10)
}

// Nodes 4 and 5 get entries but no heartbeats. Their pre-votes make them look alive, which is too little evidence to clear the alarm.
func TestKeptAlarmCausesHandover(t *testing.T) {
	s := elected(t, "nodes=5 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgHeartbeat from=1 to=4; cut type=MsgHeartbeat from=1 to=5; disk 2 free=19999")
	s.awaitAlarm(t, 1)
	s.expectWriteWithin(t, 3, 10)
}

// Node 3 has missed the end of the alarms. If it rejected the puts itself, nothing would show that the leader cannot serve it.
func TestStaleAlarmDoesNotBlockQuorum(t *testing.T) {
	for _, fault := range []string{cutBoth(2), "cut type=Forward to=1; put 2 a=1"} {
		s := elected(t, "nodes=3 pings=1 manual-placement=1")
		s.play(t, "disk 2 free=19999; disk 3 free=19999")
		s.awaitAlarm(t, 3)
		s.play(t, "cut type=MsgApp from=1 to=3; disk 2 free=90000; disk 3 free=90000; tick all n=400;"+fault)
		s.expectWriteWithin(t, 3, 10)
	}
}

// Node 3 is behind, and so leaves a put to the leader. It then becomes the leader itself.
func TestNewLeaderChecksItsPutsAgainstAlarm(t *testing.T) {
	s := elected(t, "nodes=3")
	out := s.play(t, `alarm 1 ACTIVATE of=0; tick all n=5; hold-lane 3 apply; delete 1 a; tick all n=3
		cut type=Forward; put 3 b=1; release-lane 3 apply; transfer 1 to=3; tick all n=10; get 3 b`)
	if !strings.Contains(out, "get b: none") {
		t.Errorf("the put has passed the alarm:\n%s", out)
	}
}

// A client that logs in or reads before its put sends no write while node 3 is behind and node 2 has no leader.
func TestIdleLeaderDoesNotKeepQuorumBehind(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgApp from=1 to=3; put 1 a=1; tick all n=400")
	if out := s.play(t, cutBoth(2)+"tick all n=90; get 3 a"); !strings.Contains(out, "at revision 2") {
		t.Errorf("node 3 serves no read:\n%s", out)
	}
}

// Node 1 applies nothing in its term, so it clears no alarm. Node 3 gets no entries, so it cannot show that it applies faster.
func TestHungApplyDoesNotKeepAlarm(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "transfer 1 to=3; tick all n=10; disk 3 free=19999")
	s.awaitAlarm(t, 1)
	s.play(t, "tick all n=400; hold-lane 1 apply; cut type=MsgApp from=1 to=3; transfer 3 to=1; tick all n=5;"+cutBoth(2)+"disk 3 free=90000")
	s.expectWriteWithin(t, 3, 10)
}

// The followers reject puts for an alarm that the leader has committed but never applies.
func TestUnappliedAlarmDoesNotBlockQuorum(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "tick all n=400; hold-lane 1 apply; cut type=MsgAppResp from=3; disk 2 free=19999; disk 3 free=19999")
	s.awaitAlarm(t, 3)
	s.play(t, cutBoth(2)+"disk 2 free=90000; disk 3 free=90000")
	s.expectWriteWithin(t, 3, 10)
}

// The followers have every entry, and earlier attempts delay the handover for late applies by 32 s. Only the watchdog keeps the bound.
func TestUnappliedAlarmEndsDespiteBackoff(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.handOverRepeatedly(t, 5)
	s.play(t, "hold-lane 1 apply; disk 2 free=19999; disk 3 free=19999")
	s.awaitAlarm(t, 3)
	s.play(t, "disk 2 free=90000; disk 3 free=90000")
	s.expectWriteWithin(t, 3, 10)
}

// Node 3 is the only healthy follower that the leader hears, and has a WAL write in progress at every heartbeat.
func TestLoadDoesNotHideHealthyFollower(t *testing.T) {
	for _, lostAcknowledgements := range []string{"", "cut type=MsgAppResp to=1"} {
		s := elected(t, "nodes=5 pings=1 manual-placement=1")
		s.play(t, "hold-lane 2 wal; put 3 a=1; tick all n=30; hold-lane 3 wal;"+cutBoth(4, 5)+lostAcknowledgements)
		s.play(t, strings.Repeat("put 1 a=1; tick all; step-lane 3 wal;", 90)+"release-lane 3 wal")
		s.expectWriteWithin(t, 3, 1)
	}
}

// The leader never hears nodes 4 and 5 together, and neither is silent for long.
func TestLeaderResignsBesideAlternatingLinks(t *testing.T) {
	s := elected(t, "nodes=5 pings=1 manual-placement=1")
	hears := func(id int) string {
		const lost = "heal; cut type=MsgApp from=1;"
		return lost + cutBoth(4+5-id) + "tick all n=2;" + lost + cutBoth(4, 5) + "tick all n=13;"
	}
	s.play(t, "hold-lane 2 wal; put 3 a=1; tick all n=30;"+hears(5)+"put 1 a=1;"+strings.Repeat(hears(4)+hears(5), 3))
	s.expectWriteWithin(t, 3, 1)
}

// The leader's entries do not reach node 3, and no put waits on the leader, so its watchdog sees no stall.
func TestLeaderGivesWayToStarvedFollower(t *testing.T) {
	for name, fault := range map[string]string{
		"its forwarded writes are lost": "cut type=Forward to=1;" + cutBoth(2),
		"the leader is low on space":    "disk 1 free=19999; disk 2 free=19999; tick all n=50;" + cutBoth(2) + "disk 2 free=90000",
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, "nodes=3 pings=1")
			s.play(t, "cut type=MsgApp from=1 to=3; put 1 a=1;"+fault)
			s.expectWriteWithin(t, 3, 10)
		})
	}
}

// The leader's own puts commit through node 2, so the watchdog sees no stall. Node 2 is unheard, which leaves node 3 as the only successor.
func TestLeaderGivesWayToStarvedFollowerWhilePutsCommit(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgApp from=1 to=3; put 1 a=1; tick all n=100; cut type=MsgHeartbeatResp from=2 to=1; cut type=Forward to=1")
	s.expectWriteDuring(t, "put 1 a=1", 3, 10)
}

// The leader receives no Raft message from node 2, but its forwarded writes. That is no sign of a repair.
func TestForwardingVoterCountsAsUnheard(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgHeartbeatResp from=2 to=1; tick all n=50; cut type=MsgApp from=1")
	s.expectWriteWithin(t, 2, 10)
}

// The only follower that the leader hears falls silent again and again, too briefly for raft's own check of the quorum.
func TestShortSilencesDoNotResetWatchdog(t *testing.T) {
	for phase := range 10 {
		s := elected(t, "nodes=3 pings=1 manual-placement=1")
		s.play(t, cutBoth(2)+fmt.Sprintf("tick all n=%d; hold-lane 1 wal", 50+phase))
		s.play(t, strings.Repeat("put 3 a=1; tick all n=20; cut from=3 to=1; tick all n=10; heal;"+cutBoth(2), 3))
		s.expectWriteWithin(t, 3, 1)
	}
}

func TestShortSilencesDoNotResetHandoverForSpace(t *testing.T) {
	for phase := range 10 {
		s := elected(t, "nodes=3 pings=1")
		s.play(t, fmt.Sprintf("tick all n=%d; disk 1 free=19999", 50+phase))
		out := s.play(t, strings.Repeat("cut from=2 to=1; cut from=3 to=1; tick all n=10; heal; tick all n=5;", 5))
		if s.c.node(3).stat.Leader == 1 {
			t.Errorf("phase %d: n1 still leads:\n%s", phase, out)
		}
	}
}

// In one of the phases, the transfer fails during a silence.
func TestShortSilenceDoesNotCancelResignation(t *testing.T) {
	for phase := range 30 {
		s := elected(t, "nodes=3 pings=1")
		s.play(t, fmt.Sprintf("tick all n=50; cut type=MsgTimeoutNow from=1; disk 1 free=19999; tick all n=%d", 15+phase))
		out := s.play(t, "cut from=2 to=1; cut from=3 to=1; tick all n=10; heal; cut type=MsgTimeoutNow from=1")
		if out += s.play(t, fmt.Sprintf("tick all n=%d", 30-phase)); s.c.node(3).stat.Leader == 1 {
			t.Errorf("phase %d: n1 still leads:\n%s%s", phase, out, s.warnings)
		}
	}
}

// On congested links, the last report remains the best evidence that node 3 is down.
func TestLatePingsDoNotReviveVoter(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "crash 3; tick all n=100")
	s.c.slowPings = map[uint64]time.Duration{1: 20 * time.Second, 2: 20 * time.Second}
	if s.play(t, "cut type=MsgApp; put 1 a=1; tick all n=600"); s.c.highestTerm() != 2 {
		t.Errorf("term %d, want no election:\n%s", s.c.highestTerm(), s.warnings)
	}
}

func TestFullLeaderHandsOverDespiteLatePings(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "tick all n=50")
	s.c.slowPings = map[uint64]time.Duration{1: 20 * time.Second}
	s.play(t, cutBoth(2)+"tick all n=50; disk 1 free=19999; tick all n=60")
	s.expectWriteWithin(t, 3, 4)
}

// The leader needs node 2, which is low on space, and hears it only for a moment at a time.
func TestLeaderHandsOverBesideFlappingLowFollower(t *testing.T) {
	const lost = "cut type=MsgApp from=1 to=4; cut type=MsgApp from=1 to=5;"
	s := elected(t, "nodes=5 pings=1 manual-placement=1")
	s.play(t, lost+"put 1 a=1; tick all n=100;"+cutBoth(2)+"disk 2 free=19999; tick all n=20")
	s.play(t, strings.Repeat("heal;"+lost+"tick all n=3;"+cutBoth(2)+"tick all n=25;", 3))
	s.expectWriteWithin(t, 3, 1)
}

// Node 2 has recovered from a long hang. Its later applies end between two ticks, so none of them is timed.
func TestRecoveredFollowerCountsAsHealthy(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	s.play(t, "hold-lane 2 apply; put 1 a=1; tick all n=300; release-lane 2 apply; put 1 b=1; tick all n=10; cut type=MsgApp from=1")
	s.expectWriteWithin(t, 3, 10)
}

// Each handover doubles the wait before the next, and the bound does not depend on that.
func TestBoundHoldsAfterRepeatedHandovers(t *testing.T) {
	s := elected(t, "nodes=3 pings=1")
	for range 8 {
		s.play(t, "tick all n=50; hold-lane 1 wal; put 1 a=1; tick all n=12")
		s.expectWriteWithin(t, 3, 4)
		s.play(t, fmt.Sprintf("release-lane 1 wal; tick all n=50; transfer %d to=1; tick all n=10", s.c.node(3).stat.Leader))
	}
}

// Nodes 1 and 2 have the lowest IDs, and their entries do not arrive. Nothing else distinguishes them from the other voters.
func TestFaultyLeadersDoNotSucceedEachOther(t *testing.T) {
	s := elected(t, "nodes=5 pings=1")
	s.c.cfg.Tick = tick / 10 // the turns are less than a tick apart
	out := s.play(t, "cut type=MsgApp from=1; cut type=MsgApp from=2; put 3 a=1; tick all n=650")
	if !strings.Contains(out, "put a: done") {
		t.Errorf("the write did not succeed:\n%s", out)
	}
}

// The quorum needs a follower that gets no snapshot. On a narrow link a chunk may take 30 s, so only a fetch that times out shows that.
func TestLeaderDoesNotWithholdSnapshots(t *testing.T) {
	const behind = "crash 4; crash 5; tick all n=20; fill 1 n=40 bytes=3000; tick all n=20;"
	const settings = "nodes=5 pings=1 snapshot-entries=20 catch-up-entries=5 chunk-bytes=12000"
	for _, fault := range []string{"hold-lane 1 snap", "cut from=1 type=SnapshotChunk", "cut to=1 type=SnapshotFetch"} {
		t.Run(fault, func(t *testing.T) {
			s := elected(t, settings)
			s.play(t, behind+fault+"; open 4; open 5; crash 3")
			s.expectWriteWithin(t, 2, 40)
		})
	}
	t.Run("narrow link", func(t *testing.T) {
		s := elected(t, settings)
		s.play(t, behind+"hold type=SnapshotChunk; open 4; open 5; crash 3")
		for range 4 {
			s.expectLeader(t, 1, "put 2 a=1; tick all n=290; step type=SnapshotChunk to=4; step type=SnapshotChunk to=5")
		}
	})
}

// Node 2 has lost its state and asks node 3 first, whose disk hangs. The leader has no quorum without node 2.
func TestHungDonorIsGivenUp(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 snapshot-entries=20 catch-up-entries=5")
	s.play(t, `fill 1 n=40; tick all n=20; fill 1 n=200 bytes=2000; tick all n=30
		hold-lane 3 snap; crash 2; remove 2 state; tick all n=5; open 2; cut from=3 type=MsgAppResp`)
	s.expectWriteWithin(t, 1, 40)
}

// In an idle cluster, only a new entry shows that a voter's disk hangs. After the change, nothing but that disk could resume the writes.
func TestChangeDoesNotDependOnHungVoter(t *testing.T) {
	s := elected(t, "nodes=3")
	out := s.play(t, "add-user 1 u; tick all n=50; hold-lane 3 wal; tick all n=100; remove-member 1 2; tick all n=30")
	if !strings.Contains(out, "unhealthy") {
		t.Errorf("the removal of the healthy follower was not rejected:\n%s", out)
	}
	s.expectWriteWithin(t, 1, 1)
	if out := s.play(t, "remove-member 1 3; tick all n=10"); !strings.Contains(out, "remove-member 3: done") {
		t.Errorf("the hung follower was not removed:\n%s", out)
	}
}

// A leader that cannot commit still serves reads, so it stays if the other voters could not do better.
func TestLeaderStaysWithoutUnheardQuorum(t *testing.T) {
	const hang = "hold-lane 1 wal; put 1 a=1;"
	slowWrites := "hold-lane 1 wal;" + strings.Repeat("put 1 a=1; tick all n=8; step-lane 1 wal;", 30)
	for name, tc := range map[string]struct{ settings, fault string }{
		"voter is down":          {"nodes=3", "crash 2; tick all n=50;" + hang},
		"voter goes down":        {"nodes=3", "crash 2;" + hang},
		"voter is isolated":      {"nodes=3", "cut from=2; cut to=2;" + hang},
		"follower hangs too":     {"nodes=3", cutBoth(2) + "hold-lane 3 wal;" + hang},
		"applies hang":           {"nodes=3", cutBoth(2) + holdEverywhere("apply") + "put 1 a=1"},
		"too few unheard voters": {"nodes=5", cutBoth(5) + "hold-lane 2 wal; hold-lane 3 wal; put 1 a=1"},
		"nothing to commit":      {"nodes=3", cutBoth(2)},
		"commits advance":        {"nodes=3", cutBoth(2) + slowWrites + "release-lane 1 wal"},
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, tc.settings+" pings=1 manual-placement=1")
			s.play(t, "tick all n=50")
			out := s.play(t, tc.fault+"; tick all n=300")
			if n := s.c.node(1); n.stat.Leader != 1 || n.stat.Term != 2 {
				t.Errorf("n1 %s, want it to keep term 2:\n%s%s", role(n.stat), out, s.warnings)
			}
		})
	}
}

// A voter that repairs its WAL responds to pings but not to heartbeats. It cannot vote, and may need the leader for its repair.
func TestLeaderStaysForRepairingVoter(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.play(t, "cut type=MsgHeartbeat to=2; cut type=MsgApp to=2; cut type=MsgPreVote from=2; hold-lane 1 wal; put 1 a=1")
	for range 30 {
		port{s.c.node(2)}.Send(1, &peerpb.Message{From: 2, To: 1, Body: &peerpb.Message_LogFetch{LogFetch: &peerpb.LogFetch{}}})
		s.play(t, "tick all n=10")
	}
	if n := s.c.node(1); n.stat.Leader != 1 || n.stat.Term != 2 {
		t.Errorf("n1 %s, want it to keep term 2:\n%s", role(n.stat), s.warnings)
	}
}

// slowDisks makes each job of the disk lanes take a number of ticks.
type slowDisks struct {
	s     *script
	ticks func(*node) int
	ages  map[*lane]int
}

// run lets time pass, with a put through one node after the other at an interval. It returns the number of terms that have begun.
func (d *slowDisks) run(t *testing.T, ticks, putEvery int) (terms int) {
	c := d.s.c
	before := c.highestTerm()
	if d.ages == nil { // a job that spans two runs must not start again
		d.ages = map[*lane]int{}
	}
	for i := range ticks {
		up := c.up()
		for _, n := range up {
			d.advance(n, "wal")
			d.advance(n, "flush")
		}
		if i%putEvery == 0 {
			d.s.play(t, fmt.Sprintf("put %d a=1", up[i/putEvery%len(up)].id))
		}
		c.tick(1, up...)
	}
	return int(c.highestTerm() - before)
}

func (d *slowDisks) advance(n *node, name string) {
	n.held[name] = d.ticks(n) > 0
	l := n.lanes[name]
	if len(l.jobs) == 0 {
		return
	}
	if d.ages[l]++; d.ages[l] >= d.ticks(n) {
		d.ages[l] = 0
		n.runJob(name)
	}
}

func (c *cluster) highestTerm() (term uint64) {
	for _, n := range c.up() {
		term = max(term, n.stat.Term)
	}
	return term
}

// No other leader would do better if all disks are slow, even if the leader does not hear every voter.
func TestSlowDisksOnAllMembersCauseNoElection(t *testing.T) {
	ticks := testkit.Size(400, 3000) // 40 seconds, or five minutes
	for _, tc := range []struct{ name, settings, fault string }{
		{"three", "nodes=3 pings=1", ""},
		{"three, one down", "nodes=3 pings=1", "crash 3"},
		{"three, one down, no pings", "nodes=3", "crash 3"},
		{"three, one unheard", "nodes=3 pings=1 manual-placement=1", cutBoth(3)},
		{"five", "nodes=5 pings=1", ""},
		{"five, one down", "nodes=5 pings=1", "crash 5"},
		{"five, two down", "nodes=5 pings=1", "crash 4; crash 5"},
		{"five, two unheard", "nodes=5 pings=1 manual-placement=1", cutBoth(4, 5)},
	} {
		for _, sync := range []int{20, 100} {
			for _, putEvery := range []int{5, 170} {
				t.Run(fmt.Sprintf("%s/sync=%d/put=%d", tc.name, sync, putEvery), func(t *testing.T) {
					s := elected(t, tc.settings+" flush-ticks=300")
					s.play(t, tc.fault)
					// The small differences move the members' jobs out of phase.
					disks := slowDisks{s: s, ticks: func(n *node) int { return sync + int(n.id)%3 }}
					if terms := disks.run(t, ticks, putEvery); terms > 0 {
						t.Errorf("%d terms have begun, want none", terms)
					}
				})
			}
		}
	}
}

// Node 3 has links to the others, but takes no part in Raft, and leading makes a disk stall. Each leader then has a reason to resign, and
// only the backoff limits the elections.
func TestResignationsForUnheardQuorumBackOff(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1 flush-ticks=300")
	s.play(t, "cut type=MsgHeartbeat to=3; cut type=MsgApp to=3; cut type=MsgPreVote to=3; cut type=MsgVote to=3; cut type=MsgPreVote from=3")
	disks := slowDisks{s: s, ticks: func(n *node) int {
		if n.stat.Leader == n.id {
			return 100
		}
		return 0
	}}
	disks.run(t, 1200, 5)
	if terms := disks.run(t, 1800, 5); terms > 0 {
		t.Errorf("%d terms have begun after two minutes, when each leader should wait for longer than its sync takes", terms)
	}
}

// The leader's own WAL explains why nothing commits, so the timeout for lost entries, which has backed off to 32 s, must not apply.
func TestHungLeaderResignsDespiteBackoff(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1")
	s.handOverRepeatedly(t, 4)
	s.play(t, cutBoth(2)+"hold-lane 1 wal")
	s.expectWriteWithin(t, 3, 10)
}

// Leading makes each disk stall. The time during which other members lead must not count towards a member's backoff.
func TestHandoversBackOffWhileLeadingStallsDisks(t *testing.T) {
	s := elected(t, "nodes=3 pings=1 manual-placement=1 flush-ticks=300")
	disks := slowDisks{s: s, ticks: func(n *node) int {
		if n.stat.Leader == n.id {
			return 15
		}
		return 0
	}}
	disks.run(t, 1200, 5)
	if terms := disks.run(t, 1600, 5); terms == 0 || terms > 5 {
		t.Errorf("%d terms have begun in 160 s, want 1 to 5 with a backoff of 32 s", terms)
	}
}
