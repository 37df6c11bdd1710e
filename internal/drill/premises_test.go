package drill

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// injectedRound returns a round whose fault on the leader n1 lasts for as many seconds as states has letters. In each second, n1 is down (d),
// cut off (c) or serving (s), while n2 leads in the given term.
func injectedRound(scenario Scenario, states string, term uint64) *measured {
	h := seconds()
	for i, state := range states {
		at := time.Duration(i+1) * time.Second
		request := func(member string, kind history.Kind, ok bool) {
			op := history.Op{Member: member, Kind: kind, Begin: at, End: at + time.Millisecond, Outcome: history.Unknown}
			if ok {
				op.Outcome, op.Term = history.OK, term
			}
			h.Ops = append(h.Ops, op)
		}
		request("n2", history.Put, true)
		request("n1", history.Put, state == 's')
		request("n1", history.Get, state == 's')
		request("n1", history.Stale, state != 'd')
		h.Polls = append(h.Polls, history.Poll{At: at, Member: "n2", ID: 2, Leader: 2, Term: term})
		if state == 'd' {
			h.Polls = append(h.Polls, history.Poll{At: at, Member: "n1", Error: "refused"})
		}
	}
	m := measuring(h, struck{number: 1, whom: []int{0}, term: 2, injected: 1, struckAt: 1, tookEffect: true, healing: time.Minute})
	m.scenario, m.serving = scenario.withInjector(), m.others()
	return m
}

func TestPremisesNeedEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		scenario Scenario
		states   string
		term     uint64
		change   func(*measured)
		unproven string
	}{
		"killed leader":        {failover, "dddd", 3, nil, ""},
		"quick restart":        {failover, "dsss", 3, nil, ""},
		"only an election":     {failover, "csss", 3, nil, targetsStruck.claim},
		"no higher term":       {failover, "dddd", 2, nil, leaderReplaced.claim},
		"killed follower":      {failover, "dddd", 3, func(m *measured) { m.rounds[0].leader = 1 }, targetLed.claim},
		"failed command":       {failover, "dddd", 3, func(m *measured) { m.rounds[0].injected = 0 }, commandSucceeded.claim},
		"no round":             {failover, "dddd", 3, func(m *measured) { m.rounds = nil }, commandSucceeded.claim},
		"dead member":          {failover, "dddd", 3, func(m *measured) { m.serving = m.others(0) }, recoveryClaim},
		"load balancer":        {failover, "dddd", 3, func(m *measured) { m.misrouted.Store(new(errors.New("n2 responded"))) }, identityClaim},
		"partition":            {splitBrain, "cccc", 3, nil, ""},
		"unreachable minority": {splitBrain, "dddd", 3, nil, minorityReachable.claim},
		"minority dies":        {splitBrain, "ccdd", 3, nil, minorityCutOff.claim},
		"partition ends early": {splitBrain, "ccccs", 3, nil, partitionLasted.claim},
	} {
		m := injectedRound(c.scenario, c.states, c.term)
		if c.change != nil {
			c.change(m)
		}
		r, got := &report.Report{Premises: m.premises()}, ""
		if p := r.Unproven(); p != nil {
			got = p.Claim
		}
		if got != c.unproven {
			t.Errorf("%s: the first unproven premise is %q, want %q", name, got, c.unproven)
		}
	}
}

func TestUnknownResultsDoNotPass(t *testing.T) {
	premise, check := report.Premise{Result: report.Held}, report.Check{Result: report.Held}
	for name, c := range map[string]struct {
		premises []report.Premise
		checks   []report.Check
		want     report.Verdict
	}{
		"all known":         {[]report.Premise{premise}, []report.Check{check, {Result: report.NotApplicable}}, report.Passed},
		"empty report":      {nil, nil, report.Missed},
		"unknown premise":   {[]report.Premise{premise, {}}, []report.Check{check}, report.Missed},
		"unknown guarantee": {[]report.Premise{premise}, []report.Check{check, {}}, report.Missed},
	} {
		if got, summary := verdict(&report.Report{Premises: c.premises, Checks: c.checks}, false); got != c.want {
			t.Errorf("%s: %s, want %s: %s", name, got, c.want, summary)
		}
	}
}

func TestReportListsOnlyInjectedFaults(t *testing.T) {
	r := &run{scenario: splitBrain, rounds: []struck{{what: "cut off"}, {what: "killed"}, {what: "cut off"}}}
	if got, want := r.faultsDone(), "Under load, members had these faults: cut off (2 rounds); killed (1 round)."; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
