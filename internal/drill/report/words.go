package report

import (
	"fmt"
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
		n := len(r.broken())
		if n == 1 {
			return word, "1 guarantee was violated"
		}
		return word, fmt.Sprintf("%d guarantees were violated", n)
	case Missed:
		if r.Aborted != "" {
			return "ABORTED", display.Printable(r.Aborted)
		}
		n := len(r.missed())
		if n == 1 {
			return word, "1 threshold was not met"
		}
		return word, fmt.Sprintf("%d thresholds were not met", n)
	case Interrupted:
		return word, "no guarantee was violated so far"
	default:
		return word, ""
	}
}

func (r *Report) held() string {
	var parts []string
	if n := len(r.Checks); n > 0 {
		parts = append(parts, display.Whole(n)+" of "+display.Several(n, "guarantee held", "guarantees held"))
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
	seen := map[string]bool{}
	add := func(name string) {
		if !seen[name] {
			seen[name] = true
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
	var missed []Mark
	for _, m := range r.Marks {
		if !m.Kept {
			missed = append(missed, m)
		}
	}
	return missed
}
