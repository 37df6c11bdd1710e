package drill

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// The claims of the premises that every drill has.
const (
	identityClaim = "each endpoint led to its own member"
	recoveryClaim = "all members recovered"
)

const repeatAdvice = "Check the members' server logs, and repeat the drill."

// A premise is something that must have happened in each round. evidence.go has the proofs.
type premise struct {
	claim, advice string
	kind          string // of the rounds to which it applies; "" for all
	prove         func(*measured, struck) finding
}

// A finding is the outcome of a proof, with a clause on what was seen. The zero value proves nothing.
type finding struct {
	result report.Result
	seen   string
}

func proven(format string, args ...any) finding {
	return finding{report.Held, fmt.Sprintf(format, args...)}
}

func unproven(format string, args ...any) finding {
	return finding{seen: fmt.Sprintf(format, args...)}
}

func (f finding) reported(claim, advice string) report.Premise {
	if f.result == report.Held {
		advice = ""
	}
	return report.Premise{Claim: claim, Result: f.result, Evidence: f.seen + ".", Advice: advice}
}

// inRounds limits a premise to the rounds of one kind.
func (p premise) inRounds(kind string) premise {
	p.kind = kind
	return p
}

func (p premise) appliesTo(s struck) bool { return p.kind == "" || p.kind == s.kind }

// Premises returns what the drill has to prove about itself in order to pass.
func (s Scenario) Premises() []string {
	claims := []string{identityClaim}
	for _, p := range s.premises {
		claims = append(claims, p.claim)
	}
	return append(claims, recoveryClaim)
}

// premises returns the results of all premises, in the order in which they depend on each other.
func (m *measured) premises() []report.Premise {
	all := []report.Premise{m.identities().reported(identityClaim, "Give --endpoints the members' own addresses, without a load balancer.")}
	for _, p := range m.scenario.premises {
		if len(m.rounds) == 0 {
			p.advice = repeatAdvice
		}
		all = append(all, m.inAllRounds(p).reported(p.claim, p.advice))
	}
	advice := repeatAdvice
	if m.external() {
		advice = "Bring every member back before the drill ends, or raise --recovery-timeout."
	}
	return append(all, m.recovered().reported(recoveryClaim, advice))
}

// inAllRounds returns the finding of the first round that lacks evidence, or else of the last round.
func (m *measured) inAllRounds(p premise) finding {
	f := unproven("No round was completed: %s", m.whyEnded())
	for _, s := range m.rounds {
		if !p.appliesTo(s) {
			continue
		}
		f = p.prove(m, s)
		f.seen = fmt.Sprintf("In round %d, %s", s.number, f.seen)
		if f.result != report.Held {
			break
		}
	}
	return f
}

func (r *run) whyEnded() string {
	if r.stuck == nil {
		return "the drill was stopped"
	}
	return r.stuck.Error()
}

// proves reports whether a round has evidence for all the given premises.
func (m *measured) proves(s struck, premises ...premise) bool {
	return !slices.ContainsFunc(premises, func(p premise) bool { return p.appliesTo(s) && p.prove(m, s).result != report.Held })
}

func (m *measured) identities() finding {
	if err := m.misrouted.Load(); err != nil {
		return unproven("During the drill, %v", *err)
	}
	return proven("The %d endpoints returned their members' IDs, and none returned the ID of another member", len(m.members))
}

func (m *measured) recovered() finding {
	if missing := m.others(m.serving...); len(missing) > 0 {
		return unproven("%s did not serve requests at the end of the drill", display.List(m.some(missing)))
	}
	for _, s := range m.rounds {
		if s.lateRecovery != nil {
			return unproven("In round %d, the drill %v", s.number, s.lateRecovery)
		}
	}
	return proven("At the end, each member had a leader and served a linearizable read")
}

// failure describes why a round ended early.
func (s struck) failure() string { return cmp.Or(s.failed, "the drill was stopped") }
