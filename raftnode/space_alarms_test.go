package raftnode_test

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// awaitAlarm lets time pass until a node has applied an alarm.
func (s *script) awaitAlarm(t *testing.T, id uint64) {
	t.Helper()
	for i := 0; !s.c.node(id).view.NoSpace(); i++ {
		if i == 50 {
			t.Fatalf("no alarm was raised:\n%s", s.play(t, "status all"))
		}
		s.play(t, "tick all")
	}
}

// expectStableAlarms checks that a node has a number of alarms throughout a minute, in which no alarm is cleared and raised again.
func (s *script) expectStableAlarms(t *testing.T, id uint64, want int) {
	t.Helper()
	n := s.c.node(id)
	commit := n.stat.Commit
	for i := range 600 {
		s.play(t, "tick all")
		if alarms := n.view.Alarms; len(alarms) != want || n.stat.Commit != commit {
			t.Fatalf("after %d ticks and %d entries the alarms are %v, want %d of them", i, n.stat.Commit-commit, alarms, want)
		}
	}
}

// In each case a member cannot apply its own alarm, and so could not clear it.
func TestLeaderClearsAlarmOfDispensableMember(t *testing.T) {
	const needed = "put 1 a=1; tick all n=100; crash 3"
	const fullWAL = "disk 2 free=19999; fail 2 kind=write name=wal full;"
	for name, tc := range map[string]struct {
		settings, fault, recovery string
		observer                  uint64
	}{
		"full follower":           {"nodes=3", fullWAL + needed, "open 3", 0},
		"full follower of five":   {"nodes=5", fullWAL + "crash 5;" + needed, "open 3", 0},
		"follower does not apply": {"nodes=3", "disk 2 free=19999; hold-lane 2 apply;" + needed, "open 3", 1},
		"hung follower has space": {"nodes=3", "disk 2 free=19999; hold-lane 2 apply;" + needed, "disk 2 free=90000; open 3", 1},
		"follower goes down":      {"nodes=3", "disk 2 free=19999;" + needed, "open 3; crash 2", 1},
		"full leader":             {"nodes=3 manual-placement=1", "disk 1 free=19999", "fail 1 kind=write name=wal full; delete 3 a", 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, tc.settings)
			s.play(t, tc.fault)
			if tc.observer != 0 {
				s.awaitAlarm(t, tc.observer)
			} else { // the alarm is committed only when node 3 returns
				s.play(t, "tick all n=30")
			}
			s.play(t, tc.recovery+"; tick all n=15")
			s.expectWriteWithin(t, 3, 3)
			s.play(t, "tick all n=10")
			s.expectStableAlarms(t, 3, 0)
		})
	}
}

// The leader comes to need node 2 while its removal is in flight, and queues the alarm behind the removal.
func TestAlarmDoesNotFollowItsMembersRemoval(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, `add-user 1 u; disk 2 free=19999; tick all n=20
		hold type=MsgAppResp; remove-member 1 2; step type=MsgAppResp n=2; pause 3; tick 1 2 n=12; resume 3; release`)
	if view := s.c.node(1).view; len(view.Members) != 2 || view.NoSpace() {
		t.Errorf("the members are %v, and the alarms %v", view.Members, view.Alarms)
	}
}

func TestLeaderKeepsOtherAlarms(t *testing.T) {
	const allLow = "disk 1 free=19999; disk 2 free=19999; disk 3 free=19999; tick all n=30;"
	const fullFollower = "disk 2 free=19999; fail 2 kind=write name=wal full; put 1 a=1; tick all n=100;"
	for name, tc := range map[string]struct {
		fault  string
		alarms int
	}{
		"operator's alarm":            {fullFollower + "alarm 1 ACTIVATE of=0", 1},
		"needed member":               {"disk 2 free=19999; hold-lane 2 apply; crash 3; tick all n=30", 1},
		"all disks":                   {allLow, 3},
		"all disks, and a full WAL":   {allLow + "fail 2 kind=write name=wal full; delete 1 a", 3},
		"all disks, and a new leader": {allLow + "fail 2 kind=write name=wal full; delete 1 a; transfer 1 to=3", 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, "nodes=3")
			s.play(t, tc.fault)
			s.expectStableAlarms(t, 1, tc.alarms)
		})
	}
}

// No leader's entries reach nodes 4 and 5, so every leader needs node 2, also before it knows that they are stuck.
func TestNewLeaderKeepsAlarmBesideStuckVoters(t *testing.T) {
	s := elected(t, "nodes=5 pings=1")
	s.play(t, "cut type=MsgApp to=4; cut type=MsgApp to=5; put 1 a=1; tick all n=100; disk 2 free=19999")
	s.awaitAlarm(t, 3)
	for i := range 600 {
		if s.play(t, "tick all"); !s.c.node(3).view.NoSpace() {
			t.Fatalf("the alarm was cleared after %d ticks", i)
		}
	}
	if terms := s.c.highestTerm() - 2; terms == 0 || terms > 7 {
		t.Errorf("%d terms have begun, want 1 to 7", terms)
	}
}

// A restarted member must not seem to have space until its first periodic check.
func TestRestartClearsNoAlarmWhileAllDisksAreFull(t *testing.T) {
	s := elected(t, "nodes=3")
	s.play(t, "disk 1 free=19999; disk 2 free=19999; disk 3 free=19999; tick all n=30; hold-lane 2 snap; crash 3; tick all n=70")
	s.play(t, "open 3; hold-lane 3 snap")
	s.expectStableAlarms(t, 1, 3)
}

func TestOnlyTheLeaderChangesAlarms(t *testing.T) {
	s, forwarded := elected(t, "nodes=3"), 0
	s.c.onSend = func(m *peerpb.Message) {
		forwarded += len(m.GetForward().GetRequests())
		if m.GetRaft().GetType() == raftpb.MsgHeartbeat && !m.GetOwnsAlarms() {
			t.Error("a follower of 0.5.0 would change its own alarm after this heartbeat")
		}
	}
	s.play(t, "crash 3; disk 2 free=19999")
	s.awaitAlarm(t, 1)
	s.expectStableAlarms(t, 1, 1)
	if out := s.play(t, "disk 2 free=90000; tick all n=15; put 1 a=1"); !strings.Contains(out, "put a: done") {
		t.Errorf("the alarm was not cleared: %s", out)
	}
	if forwarded > 0 {
		t.Errorf("the follower has proposed %d changes", forwarded)
	}
}

// All disks have space again, and the leader clears the alarms one by one, with slow syncs. A successor would not be faster.
func TestSlowClearingOfAlarmsCausesNoElection(t *testing.T) {
	const allHave = "disk 1 free=%[1]d; disk 2 free=%[1]d; disk 3 free=%[1]d; disk 4 free=%[1]d; disk 5 free=%[1]d;"
	for name, fault := range map[string]string{"all respond": "", "one is down": "crash 5; tick all n=50;"} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, "nodes=5 pings=1")
			s.play(t, fmt.Sprintf(allHave, 19999)+"tick all n=30")
			s.awaitAlarm(t, 1)
			s.play(t, fault+fmt.Sprintf(allHave, 900000))
			disks := slowDisks{s: s, ticks: func(*node) int { return 8 }}
			if terms := disks.run(t, 120, 120); terms > 0 || s.c.node(1).view.NoSpace() {
				t.Errorf("%d terms have begun, and the alarms are %v; want neither\n%s", terms, s.c.node(1).view.Alarms, s.warnings)
			}
		})
	}
}
