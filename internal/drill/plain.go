package drill

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// plain says what a broken promise means to somebody who does not know the terms: who did what, to which key, and during which
// fault. The trace that proves it is the violation's text.
func plain(v *history.Violation, faults []history.Fault) string {
	if len(v.Ops) == 0 {
		return general(v.Promise)
	}
	op := &v.Ops[0]
	member, key := op.Member, path.Base(op.Key)
	when := during(op, faults)
	switch v.Promise {
	case check.NoLostWrite:
		return sentence(when, member+" acknowledged a write of "+key+" that was lost")
	case check.NoStaleRead:
		return sentence(when, member+" returned a stale value of "+key)
	case check.Linearizable, check.CrossCheck:
		if op.Kind == history.Get && len(v.Ops) > 1 && v.Ops[1].End <= op.Begin && v.Ops[1].Revision > op.Revision {
			return sentence(when, member+" returned stale data for "+key)
		}
		return sentence(when, member+" returned a result for "+key+" that contradicts the responses to other clients")
	case check.NoInventedWrite:
		return sentence(when, member+" applied a write of "+key+" twice, or after rejecting it")
	case check.OneLockHolder:
		return sentence(when, member+" let a client act as the holder of the lock while another client held it")
	case check.ConstantSum:
		return sentence(when, member+" returned balances with a wrong sum, so a transfer was not atomic")
	case check.Serializable:
		return sentence(when, member+" returned a state of "+key+" that never existed, or that is older than one it returned before")
	}
	return general(v.Promise)
}

// general is the sentence for a promise that is not about one request.
func general(promise string) string {
	switch promise {
	case check.NoLostWrite:
		return "An acknowledged write was lost."
	case check.NoInventedWrite:
		return "The store has a change that no client made."
	case check.Watches:
		return "A watcher missed an event or received a wrong one."
	case check.Leases:
		return "Keys attached to a lease were deleted too early or too late."
	case check.OneLeader:
		return "Two members were leader in the same term."
	case check.ReplicasAgree:
		return "The members do not hold the same data."
	}
	return "Clients received responses that contradict each other."
}

// during names the fault that the member asked was under, as the beginning of a sentence.
func during(op *history.Op, faults []history.Fault) string {
	for _, f := range faults {
		if !slices.Contains(f.Members, op.Member) || op.End < f.At || f.Until != 0 && op.Begin > f.Until {
			continue
		}
		if strings.HasPrefix(f.What, "cut off") {
			return "while " + f.What + ", "
		}
		return "during a fault (" + f.What + "), "
	}
	return ""
}

// sentence leaves the name of a member, which may begin the sentence, as it is.
func sentence(when, what string) string {
	if when == "" {
		return what + "."
	}
	return strings.ToUpper(when[:1]) + when[1:] + what + "."
}

// figures are the numbers of a drill that matter to whoever reads no further.
func (m *measured) figures(r *report.Report) report.Figures {
	f := report.Figures{Faults: len(r.Rounds)}
	for _, s := range m.rounds {
		if s.noEffect {
			f.Faults--
		}
	}
	for _, c := range r.Checks {
		if c.Promise == check.NoLostWrite {
			f.WritesLost, f.NotChecked = c.Violations, c.NotChecked
		}
	}
	for _, round := range r.Rounds {
		f.LongestPause = max(f.LongestPause, round.Gap)
	}
	if !r.Observed {
		f.LongestPause = max(f.LongestPause, m.longestGap().length)
	}
	if f.Recovery = m.slowestHeal(); r.Observed || len(m.serving) < len(m.members) { // an observer does not know when a fault ended
		f.Recovery = -1
	} else if f.Recovery >= 0 && len(m.rounds) > 0 {
		f.Recovery = max(f.Recovery, time.Millisecond)
	}
	return f
}
