package main

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	// intervalRounds is the least number of rounds that are judged by a confidence interval, and the step between two attempts to stop.
	intervalRounds = 5
	// mostRounds limits the rounds of a row of the README.
	mostRounds = 15

	// Medians that differ by less than equalFactor are equal, if the confidence interval stays within equalInterval.
	equalFactor, equalInterval = 1.05, 1.1
)

// outcome is what the rounds of a line show about QuorumKV.
type outcome int

const (
	undecided outcome = iota
	better
	same
	worse
)

// verdict compares QuorumKV with etcd in words, with losses in bold. It is empty if no round has the figure for both systems.
func (l line) verdict(found results) string {
	own, base := found[quorumKV], found[etcd]
	if len(figures(own, l.figure)) == 0 || len(figures(base, l.figure)) == 0 {
		return ""
	}
	if l.total {
		return []string{"better", "equal", "**worse**"}[1+cmp.Compare(total(own, l.figure), total(base, l.figure))]
	}
	a, b := spreadOf(figures(own, l.figure)), spreadOf(figures(base, l.figure))
	if a.median == 0 || b.median == 0 {
		return ""
	}
	ratio := l.unit.rounded(a.median) / l.unit.rounded(b.median) // readers divide the two printed figures
	factor := max(ratio, 1/ratio)
	text := fmt.Sprintf("%.1f×", factor)
	if factor >= 10 {
		text = fmt.Sprintf("%.0f×", factor)
	}
	switch result, doubt := l.judge(found, confidence95); result {
	case better:
		return text + " better"
	case worse:
		return "**" + text + " worse**"
	case same:
		return "equal"
	default:
		return "undecided (" + doubt + ")"
	}
}

// pair shows the figures of both systems in one cell, in bold if QuorumKV loses.
func (l line) pair(found results) string {
	text := l.cell(found[quorumKV]) + " / " + l.cell(found[etcd])
	if result, _ := l.judge(found, confidence95); result == worse {
		return "**" + text + "**"
	}
	return text
}

// judge uses the confidence interval of the paired ratios. Too few rounds give no useful interval, and are judged by whether their ranges
// overlap. doubt is the evidence in words.
func (l line) judge(found results, level confidence) (result outcome, doubt string) {
	a, b := spreadOf(figures(found[quorumKV], l.figure)), spreadOf(figures(found[etcd], l.figure))
	ratio := a.median / b.median
	near, differs := max(ratio, 1/ratio) < equalFactor, a.least > b.most || b.least > a.most
	doubt = fmt.Sprintf("%s–%s against %s–%s", l.unit(a.least), l.unit(a.most), l.unit(b.least), l.unit(b.most))
	if pairs := ratios(found[quorumKV], found[etcd], l.figure); len(pairs) >= intervalRounds && slices.Min(pairs) > 0 {
		low, high := intervalOf(pairs, level)
		differs = ratio < 1 && high < 1 || ratio > 1 && low > 1
		near = near && (differs || low >= 1/equalInterval && high <= equalInterval)
		doubt = fmt.Sprintf("%s to %s of etcd's", quotient(low), quotient(high))
	}
	switch {
	case near:
		return same, doubt
	case !differs:
		return undecided, doubt
	case l.small == (ratio < 1):
		return better, doubt
	default:
		return worse, doubt
	}
}

// headlineLines returns the lines of these rows that the README shows.
func headlineLines(group []row) map[string][]line {
	lines := map[string][]line{}
	for _, e := range headline.entries {
		if slices.Contains(namesOf(group), e.row) {
			lines[e.row] = append(lines[e.row], e.line())
		}
	}
	return lines
}

// wantsRound reports whether a group needs another round for the README's verdicts. Stopping at the first significant result would find
// differences that do not exist, so a group stops early only at multiples of intervalRounds, and only with a stricter level.
func wantsRound(group []row, found map[string]results, done int) bool {
	for name, lines := range headlineLines(group) {
		for _, l := range lines {
			if done%intervalRounds != 0 {
				return true
			}
			if result, _ := l.judge(found[name], confidence99); result == undecided {
				return done < mostRounds
			}
		}
	}
	return false
}
