package report

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// result is the verdict as a word and a sentence: "VIOLATED", "2 guarantees were violated".
func (r *Report) result() (word, sentence string) {
	word = strings.ToUpper(display.Printable(string(r.Verdict)))
	switch r.Verdict {
	case Passed:
		return word, r.held()
	case Violated:
		if f := r.Figures; f.LostPeriod > 0 {
			return word, display.Whole(f.WritesLost) + " acknowledged writes were lost, from a period of " + display.Duration(f.LostPeriod)
		}
		return word, display.Several(len(r.broken()), "guarantee was violated", "guarantees were violated")
	case Missed:
		if r.Aborted != "" {
			return "ABORTED", display.Printable(r.Aborted)
		}
		if p := r.Unproven(); p != nil {
			return word, "the drill could not show that " + display.Printable(p.Claim)
		}
		if r.Unchecked() != nil {
			return word, "not every guarantee could be checked"
		}
		return word, display.Several(len(r.missed()), "threshold was not met", "thresholds were not met")
	case Interrupted:
		return word, "no guarantee was violated so far"
	default:
		return word, ""
	}
}

// RoundCount is the number of rounds in words.
func (r *Report) RoundCount() string {
	if r.Observed {
		return display.Several(len(r.Rounds), "disturbance", "disturbances")
	}
	return display.Several(len(r.Rounds), "round", "rounds")
}

// TermText is the term as the report shows it. The terms of a restored cluster are not recorded.
func (r Reign) TermText() string {
	if r.Term == 0 {
		return "unknown"
	}
	return strconv.FormatUint(r.Term, 10)
}

func (r *Report) held() string {
	var parts []string
	if n := len(r.Checks); n > 0 {
		held := len(slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.Result != Held }))
		parts = append(parts, display.Whole(held)+" of "+display.Several(n, "guarantee held", "guarantees held"))
		if held < n {
			parts = append(parts, display.Whole(n-held)+" not checked")
		}
	}
	if n := len(r.Marks); n > 0 {
		parts = append(parts, display.Whole(n)+" of "+display.Several(n, "threshold met", "thresholds met"))
	}
	if len(parts) == 0 {
		return "no guarantee was violated"
	}
	return strings.Join(parts, ", ")
}

// broken are the promises that were broken, each once, the most telling first.
func (r *Report) broken() []string {
	var names []string
	add := func(name string) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, v := range r.Violations {
		add(v.Promise)
	}
	for _, c := range r.Checks {
		if c.Violations > 0 {
			add(c.Promise)
		}
	}
	return names
}

func (r *Report) missed() []Mark {
	return slices.DeleteFunc(slices.Clone(r.Marks), func(m Mark) bool { return m.Kept })
}
