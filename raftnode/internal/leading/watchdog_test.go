package leading

import (
	"testing"
	"time"
)

const tick = s / 10

func TestWatchdog(t *testing.T) {
	lost := func(l *Leader) { l.Last, l.Durable, l.QuorumReady = 11, 11, true }
	needsSlowVoter := func(l *Leader) { l.Last, l.Durable = 11, 11 }
	ownWALHangs := func(l *Leader) { l.Last, l.Commit, l.QuorumReady = 11, 11, true }
	type faults = []func(*Leader)
	backoff := func(l *Leader) { l.Backoff = 3 }
	for name, tc := range map[string]struct {
		faults faults // are applied on every tick
		new    bool   // the faults begin with the term
		want   Stall
		after  time.Duration
	}{
		"idle":                    {},
		"entries are lost":        {faults: faults{lost}, want: EntriesLost, after: 2 * s},
		"large entries are lost":  {faults: faults{lost, func(l *Leader) { l.Transit = 3 * s }}, want: EntriesLost, after: 5 * s},
		"huge entries are lost":   {faults: faults{lost, func(l *Leader) { l.Transit = 60 * s }}, want: EntriesLost, after: 7 * s},
		"lost entries pile up":    {faults: faults{lost, func(l *Leader) { l.Transit += tick / 2 }}, want: EntriesLost, after: 2 * s},
		"entries are lost again":  {faults: faults{lost, backoff}, want: EntriesLost, after: 16 * s},
		"a needed voter is slow":  {faults: faults{needsSlowVoter}, want: Blocked, after: 4 * s},
		"the WAL hangs":           {faults: faults{ownWALHangs}, want: Blocked, after: 4 * s},
		"the WAL hangs again":     {faults: faults{ownWALHangs, backoff}, want: Blocked, after: 4 * s},
		"the WAL hangs each term": {faults: faults{ownWALHangs, backoff}, new: true, want: Blocked, after: 8 * s},
		"nothing is proposed":     {faults: faults{func(l *Leader) { l.Queued = true }}, want: Blocked, after: 4 * s},

		"a minority stores new entries": {
			faults: faults{func(l *Leader) { l.Last++; l.Durable++; l.Matches[1]++ }}, want: Blocked, after: 4 * s,
		},
		"entries are lost, and a voter is heard now and then": {
			faults: faults{lost, func(l *Leader) { l.QuorumReady = l.Now.Sub(0)%s == 0; l.Confirmed = l.QuorumReady }}, want: EntriesLost, after: 3 * s,
		},
		"a voter catches up":             {faults: faults{func(l *Leader) { l.Last, l.Commit = 9001, 9000; l.Matches[2]++ }}},
		"the leader applies":             {faults: faults{func(l *Leader) { l.Queued = true; l.Applied++ }}},
		"the leader commits":             {faults: faults{func(l *Leader) { l.Commit++; l.Last = l.Commit + 1 }}},
		"the others have no quorum":      {faults: faults{lost, func(l *Leader) { l.Replaceable = false }}},
		"a silent voter may be down":     {faults: faults{ownWALHangs, func(l *Leader) { l.Confirmed = false }}, want: Blocked, after: 8 * s},
		"no follower could apply sooner": {faults: faults{func(l *Leader) { l.Applied = 5 }}},
		"only the leader's apply hangs":  {faults: faults{func(l *Leader) { l.Applied, l.FollowerCouldApply = 5, true }}, want: Blocked, after: 4 * s},
	} {
		l := Leader{
			Election: s, Term: 2, Applied: 10, Commit: 10, Durable: 10, Last: 10, Matches: []uint64{10, 10, 10},
			Replaceable: true, Confirmed: true,
		}
		var w Watchdog
		var got Stall
		w.Observe(l)
		for !tc.new && l.Now.Sub(0) < 5*s {
			l.Now = l.Now.Add(tick)
			w.Observe(l)
		}
		start := l.Now
		for got == "" && l.Now.Sub(start) < time.Minute {
			l.Now = l.Now.Add(tick)
			for _, fault := range tc.faults {
				fault(&l)
			}
			got = w.Observe(l)
		}
		took := l.Now.Sub(start)
		if timely := took >= tc.after && took <= tc.after+2*tick; got != tc.want || got != "" && !timely {
			t.Errorf("%s: %q after %v, want %q after %v", name, got, took, tc.want, tc.after)
		}
	}
}
