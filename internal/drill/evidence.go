package drill

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// effect is the premise of a built-in fault. The round itself waits for the evidence, before it removes the fault.
func effect(evidence string) premise {
	return premise{claim: "the fault took effect", advice: repeatAdvice, prove: func(_ *measured, s struck) finding {
		if !s.tookEffect {
			return unproven("the drill ended early: %s", s.failure())
		}
		return proven("%s", evidence)
	}}
}

// disablesTargets is the effect that awaitEffect waits for.
var disablesTargets = effect("the affected members failed their health checks")

var commandSucceeded = premise{
	claim: "the --inject command worked", advice: "Correct the command, so that it exits with status 0 once the fault is in place.",
	prove: func(_ *measured, s struck) finding {
		if s.injected == 0 {
			return unproven("%s", s.failure())
		}
		return proven("it exited with status 0 after %s", display.Delay(s.injected-s.begin))
	},
}

var targetLed = premise{
	claim: "the fault was aimed at the leader", advice: "Repeat the drill when the leadership is stable.",
	prove: func(m *measured, s struck) finding {
		if !slices.Contains(s.whom, s.leader) {
			return unproven("the leadership moved just before the fault")
		}
		return proven("%s (ID %s) led in term %d", m.name(s.leader), display.ID(m.members[s.leader].ID), s.term)
	},
}

// A failed request alone does not show which member was struck, because requests also fail on a member whose peers are down.
var targetsStruck = premise{
	claim: "the fault struck its targets", advice: "Make --inject act on every member in $DRILL_TARGETS, and keep the fault until --heal runs.",
	prove: func(m *measured, s struck) finding {
		resumed := m.resumed(s)
		for _, i := range s.whom {
			wasDown := m.missedPoll(s, i) && m.firstResponse(s, i, s.begin, failed) != forever
			wasLeftOut := m.firstResponse(s, i, resumed, failed) != forever
			if !wasDown && !wasLeftOut {
				return unproven("%s neither went down nor lost contact with the majority", m.name(i))
			}
		}
		return proven("%s went down or lost contact with the majority", display.List(m.some(s.whom)))
	},
}

var leaderReplaced = premise{
	claim: "another member took over in a higher term", advice: "Use a fault that keeps the leader from its peers for longer than an election takes.",
	prove: func(m *measured, s struck) finding {
		p, found := m.successor(s, s.begin)
		if !found || p.At > s.faultEnd() {
			return unproven("no other member led after term %d", s.term)
		}
		return proven("%s (ID %s) led in term %d", p.Member, display.ID(p.ID), p.Term)
	},
}

var minorityReachable = premise{
	claim: "clients could reach the minority", advice: "Block only the peer traffic, and leave the members running with their client ports open.",
	prove: func(m *measured, s struck) finding {
		for _, i := range s.whom {
			if m.firstResponse(s, i, cmp.Or(s.injected, s.struckAt), servedLocally) == forever {
				return unproven("%s was unreachable, so the minority was not tested", m.name(i))
			}
		}
		return proven("%s served serializable reads during the fault", display.List(m.some(s.whom)))
	},
}

// Serializable reads before and after the failed requests show that these requests have reached the member.
var minorityCutOff = premise{
	claim: "the minority was cut off", advice: "Block all peer traffic between $DRILL_TARGETS and $DRILL_OTHERS, and nothing else, until --heal runs.",
	prove: func(m *measured, s struck) finding {
		since := max(s.injected, m.resumed(s))
		for _, i := range s.whom {
			reached := m.firstResponse(s, i, since, servedLocally)
			refused := max(m.firstResponse(s, i, reached, failedAs(history.Put)), m.firstResponse(s, i, reached, failedAs(history.Get)))
			if m.firstResponse(s, i, refused, servedLocally) == forever {
				return unproven("%s was not both reachable and without a quorum for long enough to be tested", m.name(i))
			}
		}
		return proven("writes and linearizable reads failed on %s while the majority served", display.List(m.some(s.whom)))
	},
}

// A minority that served requests by itself would do so in its old term, and the checks of the history would find the violation.
var partitionLasted = premise{
	claim: "the partition lasted until --heal", advice: "Keep the partition in place until --heal removes it.",
	prove: func(m *measured, s struck) finding {
		if !s.tookEffect {
			return unproven("the partition was not seen in place")
		}
		for _, i := range s.whom {
			if at := m.firstResponse(s, i, s.struckAt, s.servedInLaterTerm); at != forever {
				return unproven("%s rejoined the majority %s before --heal ran", m.name(i), display.Delay(s.healing-at))
			}
		}
		return proven("the minority did not rejoin the majority for %s", display.Delay(s.healing-s.injected))
	},
}

var heavyClientRan = premise{
	claim: "the heavy clients reached the cluster", advice: repeatAdvice,
	prove: func(_ *measured, s struck) finding {
		if requests := s.neighbor.Requests; requests.OK+requests.Refused > 0 {
			return proven("the member served %d heavy requests and refused %d", requests.OK, requests.Refused)
		}
		return unproven("no heavy request got a response")
	},
}

func failed(op *history.Op) bool { return op.Outcome != history.OK }

func failedAs(kind history.Kind) func(*history.Op) bool {
	return func(op *history.Op) bool { return op.Kind == kind && failed(op) }
}

func servedLocally(op *history.Op) bool { return op.Kind == history.Stale && !failed(op) }

func (s struck) servedInLaterTerm(op *history.Op) bool {
	return op.Kind != history.Stale && !failed(op) && op.Term > s.term
}

// faultEnd is when the removal of the fault began, or forever while the fault lasts.
func (s struck) faultEnd() time.Duration { return cmp.Or(s.healing, forever) }

// firstResponse returns the end of a member's first matching request between since and the end of the fault, or forever.
func (m *measured) firstResponse(s struck, member int, since time.Duration, matches func(*history.Op) bool) time.Duration {
	first, _ := slices.BinarySearchFunc(m.h.Ops, since, func(op history.Op, at time.Duration) int { return cmp.Compare(op.End, at) })
	for i := first; i < len(m.h.Ops) && m.h.Ops[i].End <= s.faultEnd(); i++ {
		if op := &m.h.Ops[i]; op.Member == m.name(member) && op.Begin >= since && matches(op) {
			return op.End
		}
	}
	return forever
}

// resumed returns when a member other than the targets first acknowledged a write in a higher term, or forever.
func (m *measured) resumed(s struck) time.Duration {
	first := forever
	for _, i := range m.others(s.whom...) {
		first = min(first, m.firstResponse(s, i, s.begin, func(op *history.Op) bool { return op.Kind.Writes() && s.servedInLaterTerm(op) }))
	}
	return first
}

// missedPoll reports whether a status request to a member failed during the fault.
func (m *measured) missedPoll(s struck, member int) bool {
	return slices.ContainsFunc(m.h.Polls, func(p history.Poll) bool {
		duringFault := p.At > s.begin && p.At <= s.faultEnd()
		return duringFault && p.Member == m.name(member) && p.Error != ""
	})
}

// successor returns the first status after a time in which a member other than the targets leads in a higher term.
func (m *measured) successor(s struck, after time.Duration) (history.Poll, bool) {
	targets := m.some(s.whom)
	for _, p := range m.h.Polls {
		leadsLaterTerm := p.Leader == p.ID && p.Term > s.term
		if p.At > after && leadsLaterTerm && !slices.Contains(targets, p.Member) {
			return p, true
		}
	}
	return history.Poll{}, false
}
