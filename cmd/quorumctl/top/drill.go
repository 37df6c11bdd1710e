package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func writeNoDrills(s *sheet) {
	s.say("Drills are disabled on this member. To enable them, start all members with --enable-drills and the same --drills-token.")
	s.gap()
	s.say("`quorumctl drill failover --local 3` runs a drill on a temporary cluster.")
}

func writeScenarios(s *sheet, all []uiapi.Scenario) {
	var rows [][]string
	for _, one := range all {
		rows = append(rows, []string{one.Name, one.Short})
	}
	s.table(rows, "DRILL", "WHAT IT DOES")
}

func inSeconds(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}

func drillHeadline(d *uiapi.Drill) (style, string) {
	switch {
	case d.Failure != "":
		return bad, d.Title + " could not run"
	case !d.Over:
		return warning, d.Title + " is running"
	case d.Verdict == "passed":
		return good, d.Title + " passed"
	case d.Verdict == "missed":
		return warning, d.Title + " did not pass"
	case d.Verdict == "violated":
		return bad, d.Title + " failed"
	case d.Verdict == "interrupted":
		return strong, d.Title + " ended early"
	}
	return strong, d.Title + " finished"
}

const progressCells = 40

func writeDrill(s *sheet, d *uiapi.Drill) {
	st, headline := drillHeadline(d)
	s.sayIn(st, "%s", headline)
	s.say("%s", cmp.Or(d.Failure, d.Summary, d.Fault, sentence(d.Phase)))
	s.gap()
	rate, lost := "", fmt.Sprint(d.Lost)
	if d.LostUnknown {
		lost = "not checked"
	}
	if !d.Over {
		done := int(min(max(0, d.Elapsed*progressCells/max(1, d.Expected)), progressCells))
		s.say("%s%s %s of about %s", strings.Repeat("█", done), strings.Repeat("░", progressCells-done), inSeconds(d.Elapsed), inSeconds(d.Expected))
		if rate, lost = fmt.Sprintf(" (%d/s)", d.PerSecond), "none so far"; d.Broken {
			lost = "a guarantee was violated"
		}
	}
	if d.Failure == "" {
		s.say("Writes acknowledged: %d%s", d.Writes, rate)
		s.say("Writes lost:         %s", lost)
		s.say("Longest write gap:   %s", milliseconds(float64(d.Gap)))
		s.gap()
	}
	bounds := strings.NewReplacer("<=", "at most", ">=", "at least")
	for _, m := range d.Marks {
		st, word := plain, "met   "
		if !m.Kept {
			st, word = warning, "MISSED"
		}
		s.sayIn(st, "%s %s: %s (%s)", word, m.Name, m.Value, bounds.Replace(m.Bound))
	}
	for _, note := range d.Notes {
		s.say("- %s", note)
	}
	if len(d.Marks)+len(d.Notes) > 0 {
		s.gap()
	}
	for _, n := range slices.Backward(d.News) {
		s.say("%5.1fs  %s", float64(n.At)/1000, n.Text)
	}
}
