package drill

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Each member acknowledges a write per second for 30 s, except in its silent seconds. A round strikes n1 from 10 s to 12 s, and n1 recovers at 20 s.
func TestWholeRunIsMeasured(t *testing.T) {
	const s = time.Second
	all := []string{"n1", "n2", "n3"}
	for name, c := range map[string]struct {
		silent      []string
		from, to    int
		losesQuorum bool
		want        writeGap
	}{
		"before the round":        {all, 2, 8, false, writeGap{8 * s, -1}},
		"during the round":        {all, 11, 17, false, writeGap{8 * s, -1}},
		"until the last request":  {all, 24, 30, false, writeGap{7 * s, -1}},
		"intended outage":         {all, 11, 19, true, writeGap{s, -1}},
		"after intended outage":   {all, 22, 26, true, writeGap{6 * s, -1}},
		"target during its fault": {all[:1], 11, 19, false, writeGap{s, -1}},
		"target crashes later":    {all[:1], 22, 28, false, writeGap{8 * s, 0}},
		"bystander in recovery":   {all[2:], 13, 19, false, writeGap{8 * s, 2}},
	} {
		var writes []any
		for second := 1; second <= 30; second++ {
			for i, member := range all {
				isSilent := second >= c.from && second <= c.to && (len(c.silent) == len(all) || c.silent[0] == all[i])
				if !isSilent {
					writes = append(writes, member, float64(second))
				}
			}
		}
		m := measuring(seconds(writes...), struck{number: 1, begin: 10 * s, over: 12 * s, well: 20 * s, losesQuorum: c.losesQuorum})
		m.h.Faults = []history.Fault{{Round: 1, Members: all[:1]}}
		m.scenario = failover
		m.loadEnded.Store(int64(30 * s))
		if got := m.longestGap(); got != c.want || m.wholeRun().Kept != (c.want.length == s) {
			t.Errorf("%s: %+v and %+v, want %+v", name, got, m.wholeRun(), c.want)
		}
	}
}

// However long a drill takes, its requests stay near the budget. The default drills keep their full rate.
func TestLoadSlowsDownWithinItsBudget(t *testing.T) {
	for name, c := range map[string]struct {
		options  Options
		overrun  time.Duration
		fullRate bool
	}{
		"default":           {Options{Rounds: 20}, 1, true},
		"100 rounds":        {Options{Rounds: 100, Memory: 40 << 20}, 1, false},
		"thrice as long":    {Options{Rounds: 20, Memory: 40 << 20}, 3, false},
		"thrice, own limit": {Options{Rounds: 20}, 3, false},
	} {
		r := &run{members: make([]Member, 3), scenario: failover, options: c.options.withDefaults(failover, 3)}
		requests := 0.0
		for now := time.Duration(0); now < c.overrun*r.expected(); now += time.Second {
			r.pace.Store(int64(r.intervalAt(now, int(requests))))
			requests += 25 / r.interval().Seconds()
		}
		if int(requests) > r.requestBudget()*21/20 || (r.interval() == interval) != c.fullRate {
			t.Errorf("%s: %.0f requests of %d, with a last interval of %v", name, requests, r.requestBudget(), r.interval())
		}
	}
}

func TestThinLoadWidensThresholds(t *testing.T) {
	m := measuring(seconds())
	m.pace.Store(int64(400 * time.Millisecond))
	if narrow, wide := m.atMost("", 0, 100*time.Millisecond, ""), m.atMost("", 0, 2*time.Second, ""); narrow.Bound != "<= 500 ms" || wide.Bound != "<= 2.00 s" {
		t.Errorf("%s and %s", narrow.Bound, wide.Bound)
	}
}
