package endurance

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

func second(n int) time.Time      { return time.Unix(int64(n), 0) }
func seconds(from, to int) period { return period{second(from), second(to)} }

func happened(k kind, target host, from, to int) timeline {
	e := event{kind: k, target: target, length: seconds(from, to).length()}
	return timeline{{event: e, active: seconds(from, to), recovered: second(to + 5), lostQuorum: e.breaksQuorum(event{})}}
}

func accepts(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("want no objection, got: %v", err)
	}
}

func rejects(t *testing.T, text string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("want an objection with %q, got: %v", text, err)
	}
}

func TestJudgeAlerts(t *testing.T) {
	hangs := func(at int) []alert {
		return []alert{{"QuorumKVDiskHangs", "10.0.0.2:2379", true, []time.Time{second(at)}}}
	}
	accepts(t, judgeAlerts(hangs(70), happened(hungDisk, "kv2", 0, 90)))
	accepts(t, judgeAlerts(nil, happened(hungDisk, "kv2", 0, 50)))
	accepts(t, judgeAlerts([]alert{{name: "QuorumKVManyElections", firing: []time.Time{second(1)}}}, nil))
	rejects(t, "did not fire", judgeAlerts(nil, happened(hungDisk, "kv2", 0, 90)))
	rejects(t, "did not fire", judgeAlerts(hangs(70), happened(hungDisk, "kv3", 0, 90)))
	rejects(t, "did not fire", judgeAlerts(hangs(70), happened(hungDisk, "kv2", 100, 190)))
	rejects(t, "without a fault", judgeAlerts(hangs(70), happened(playbook, "", 0, 90)))
	rejects(t, "without a fault", judgeAlerts(hangs(200), happened(hungDisk, "kv2", 0, 50)))
}

func TestJudgeCalls(t *testing.T) {
	three := slices.Repeat([]failure{{seconds(1, 2), io.EOF}}, 3)
	accepts(t, judgeCalls(calls{200, three}, happened(kill, "kv2", 0, 5)))
	accepts(t, judgeCalls(calls{100, three}, happened(outage, "kv2", 0, 5)))
	rejects(t, "3 calls failed", judgeCalls(calls{100, three}, happened(kill, "kv2", 0, 5)))
	rejects(t, "3 calls failed", judgeCalls(calls{100, three}, happened(outage, "kv2", 10, 15)))
	rejects(t, "3 calls failed", judgeCalls(calls{0, three}, slices.Repeat(happened(kill, "kv2", 0, 5), 3)))
}

var sampleWrites = []write{
	{"a", version{11, 1}, seconds(10, 11)},
	{"b", version{22, 2}, seconds(20, 21)},
	{"a", version{33, 3}, seconds(30, 31)},
	{"b", version{checksum: 44}, period{from: second(40)}},
}

func TestJudgeContents(t *testing.T) {
	accepts(t, judgeContents(contents{"a": {33, 3}, "b": {22, 2}}, sampleWrites, seconds(50, 51)))
	accepts(t, judgeContents(contents{"a": {33, 3}, "b": {44, 4}}, sampleWrites, seconds(50, 51)))
	rejects(t, "a lacks", judgeContents(contents{"a": {11, 1}, "b": {22, 2}}, sampleWrites, seconds(50, 51)))
	rejects(t, "a lacks", judgeContents(contents{}, sampleWrites, seconds(50, 51)))
	rejects(t, "no client", judgeContents(contents{"a": {99, 3}, "b": {22, 2}}, sampleWrites, seconds(50, 51)))
}

func TestJudgeRestore(t *testing.T) {
	gap := []string{"--time is in a gap"}
	accepts(t, judgeRestore(restored{second(25), contents{"a": {11, 1}, "b": {22, 2}}, nil}, sampleWrites))
	accepts(t, judgeRestore(restored{second(25), contents{"a": {11, 1}}, gap}, sampleWrites))
	rejects(t, "b lacks", judgeRestore(restored{second(25), contents{"a": {11, 1}}, []string{"another warning"}}, sampleWrites))
	rejects(t, "b lacks", judgeRestore(restored{second(35), contents{"a": {33, 3}}, gap}, sampleWrites))
	rejects(t, "no client", judgeRestore(restored{second(25), contents{"a": {33, 3}, "b": {22, 2}}, gap}, sampleWrites))
}

func TestJudgePatroni(t *testing.T) {
	rows := []row{{"1", primary{"app1", "early"}, second(10)}, {"2", primary{"app1", "late"}, second(40)}}
	accepts(t, judgeRows(rows, []string{"1", "2", "3"}))
	rejects(t, "1 committed rows are lost", judgeRows(rows, []string{"2", "3"}))

	longPause := []write{sampleWrites[0], sampleWrites[2]}
	accepts(t, judgePrimary(rows, sampleWrites, happened(switchover, "", 5, 45)))
	accepts(t, judgePrimary(rows, longPause, happened(outage, "kv2", 11, 30)))
	rejects(t, "primary changed", judgePrimary(rows, sampleWrites, happened(switchover, "", 5, 11)))
	rejects(t, "primary changed", judgePrimary(rows, sampleWrites, happened(outage, "kv2", 11, 20)))
	rejects(t, "primary changed", judgePrimary(rows, longPause, happened(hungDisk, "kv2", 11, 30)))
}

func TestJudgeExits(t *testing.T) {
	const restart = "quorumkv.service: Scheduled restart job, restart counter is at 1.\n"
	crashed := happened(crash, "kv2", 0, 1)
	accepts(t, judgeExits("kv2", "SIGABRT: abort\n"+restart, crashed))
	rejects(t, "has crashed", judgeExits("kv3", "SIGABRT: abort\n", crashed))
	rejects(t, "has crashed", judgeExits("kv2", "SIGABRT: abort\npanic: nil map\n", crashed))
	rejects(t, "restarted kv2 2 times", judgeExits("kv2", restart+restart, crashed))
}

func TestGrowthIsDetected(t *testing.T) {
	leak, warmUp := resource{slack: 1}, resource{slack: 1}
	for i := range 241 {
		sawtooth := float64(i % 7)
		leak.samples = append(leak.samples, 20+float64(i)/10+sawtooth)
		warmUp.samples = append(warmUp.samples, float64(min(i, 70))+sawtooth)
	}
	if !leak.grows() || warmUp.grows() {
		t.Errorf("a leak grows: %v; a resource that levels off grows: %v", leak.grows(), warmUp.grows())
	}
}
