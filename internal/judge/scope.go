package judge

import (
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// limitToWitnesses turns the claim that the cluster has no quorum or no leader into one about the reporting member, unless enough voters
// have confirmed it themselves. An operator who believed a minority might force a new cluster, and so cause a split brain.
func (v verdict) limitToWitnesses(sameSide, all []Witness) {
	s := &v.Status
	if s.Leader != nil || v.outageIsProven(sameSide) {
		return
	}
	rebuilds := !v.reporter.Self().Ready && slices.ContainsFunc(v.Findings, func(f diagrpc.Finding) bool {
		return f.Rule == "corruption" && f.Member == s.Self
	})
	switch unreachable := namesOf(v.unreachable()); {
	case rebuilds:
		s.Headline, s.Meaning = s.Self+" is rebuilding its data", "It serves no clients until it has finished."
	case v.find("quorum-lost") >= 0:
		s.Headline = fmt.Sprintf("%s reaches no quorum: %s %s unreachable", s.Self, display.List(unreachable), display.Plural(len(unreachable), "is", "are"))
	default:
		s.Headline, s.Meaning = s.Self+" knows no leader", "It accepts no writes. An election normally takes a second or two."
	}
	s.Meaning += v.unheard(sameSide, all)
}

// outageIsProven reports whether the voters that have not reported being without a leader are too few for a quorum.
func (v verdict) outageIsProven(sameSide []Witness) bool {
	voters, mayServe := 0, 0
	for _, m := range v.Status.Members {
		if !m.Votes {
			continue
		}
		voters++
		// A report also lacks a leader if the peers were only slow to respond to that check.
		if !slices.ContainsFunc(sameSide, func(w Witness) bool {
			return w.memberID() == m.ID && w.Status.GetLeader() == 0 && w.reportsNoLeader()
		}) {
			mayServe++
		}
	}
	return voters > 0 && mayServe <= voters/2
}

// unheard returns sentences, each with a leading space, about the voters that have sent no report.
func (v verdict) unheard(sameSide, all []Witness) (text string) {
	var silent, unasked []string
	for _, m := range v.Status.Members {
		switch {
		case !m.Votes, slices.ContainsFunc(sameSide, func(w Witness) bool { return w.memberID() == m.ID && w.Report != nil }):
		case slices.ContainsFunc(all, func(w Witness) bool { return w.IsAt(m) }):
			silent = append(silent, m.Name)
		default:
			unasked = append(unasked, m.Name)
		}
	}
	if len(silent) > 0 {
		text += fmt.Sprintf(" The client %s of %s returned no status.", display.Plural(len(silent), "URL", "URLs"), display.List(silent))
	}
	if len(unasked) > 0 {
		text += fmt.Sprintf(" This is only %s's view, so try the endpoint of %s.", v.Status.Self, display.List(unasked))
	}
	return text
}

func namesOf(members []uiapi.Member) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}
