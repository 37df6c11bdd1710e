package drill

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// report judges the history and says it all.
func (r *run) report(h *history.History, interrupted bool) *report.Report {
	r.show.phase("checking the history")
	slices.SortStableFunc(h.Ops, func(a, b history.Op) int { return int(a.End - b.End) })
	result := check.All(h)
	m := &measured{run: r, h: h}
	out := &report.Report{
		Scenario: r.scenario.Name, Title: r.scenario.Title, Explains: r.scenario.Does + " " + r.scenario.Proves,
		Does: r.scenario.Does, Proves: r.scenario.Proves, NotProved: r.scenario.NotProved,
		Started: r.started, Duration: time.Since(r.started), Command: r.options.Command, Seed: r.options.Seed,
		Version: r.options.Version,
		Cluster: r.described(), Checks: result.Checks, Violations: result.Violations, Timeline: timeline(h, r.rec.Now()),
		Counts: counts(h), Neighbors: m.neighbors(), Notes: r.notes, Observed: r.scenario.Observes, Experiences: r.experiences,
	}
	for _, s := range r.rounds {
		out.Rounds = append(out.Rounds, report.Round{
			Number: s.number, Begin: s.begin, Healed: s.over, What: s.what, Leader: r.name(s.leader), Next: r.name(s.next),
			Gap: m.gap(r.others(s.whom...), s.begin, m.end(s)),
		})
	}
	if first := r.live.violation(); first != nil && len(out.Violations) == 0 {
		out.Violations = append(out.Violations, *first)
	}
	for i := range out.Violations {
		out.Violations[i].Plain = plain(&out.Violations[i], h.Faults)
	}
	out.Figures = m.figures(out)
	_, aborted := errors.AsType[abortError](r.stuck)
	out.Marks = m.marks(interrupted || aborted)
	if r.stuck != nil && r.scenario.Observes {
		out.Marks, aborted = []report.Mark{none("observations that ended early", 1, "The summary has the reason.")}, true
	} else if r.stuck != nil {
		finished := slices.DeleteFunc(slices.Clone(r.rounds), func(s struck) bool { return !s.finished })
		out.Marks = append(out.Marks, report.Mark{
			Name: "rounds that came to their end", Value: fmt.Sprint(len(finished)), Bound: fmt.Sprint(r.options.Rounds),
			Why: fmt.Sprintf("The next round did not finish: %v.", r.stuck),
		})
	}
	const whyHistory = "Lost writes can be found only in the history that the cluster has kept."
	if h.Last == 0 {
		out.Marks = append(out.Marks, report.Mark{Name: "final history", Value: "not read", Bound: "read", Why: whyHistory})
	} else if out.Figures.NotChecked {
		out.Marks = append(out.Marks, report.Mark{Name: "final history", Value: "incomplete", Bound: "complete", Why: whyHistory})
	}
	exits := r.reportExits(out)
	out.Verdict, out.Summary = verdict(out, interrupted)
	if aborted && out.Verdict == report.Missed {
		out.Aborted = r.stuck.Error()
		out.Summary = fmt.Sprintf("The drill was aborted, because %v. Check the cluster with quorumctl doctor.", r.stuck)
	} else if r.stuck != nil && r.external() && out.Verdict == report.Missed {
		out.Summary = fmt.Sprintf("The drill ended early in %v.", r.stuck)
	}
	if len(exits) > 0 { // an exit is the likely cause of whatever else went wrong
		out.Summary = exits[0] + ". " + out.Summary
	}
	return out
}

// reportExits keeps a drill from passing if a member has exited by itself, even if the cluster has tolerated that or the drill has started
// the member again. It returns the exits.
func (r *run) reportExits(out *report.Report) (exits []string) {
	if recorder, ok := r.cluster.Processes().(ExitRecorder); ok {
		exits = recorder.UnexpectedExits()
	}
	if len(exits) > 0 {
		out.Marks = slices.Insert(out.Marks, 0, none("members that exited unexpectedly", len(exits), "The drill did not cause these exits."))
	}
	for _, exit := range exits {
		out.Notes = append(out.Notes, exit+". The report's directory has its server log.")
	}
	return exits
}

// marks are those of the scenario. An interrupted round is left out: the cluster had no time to recover from its fault.
func (m *measured) marks(interrupted bool) []report.Mark {
	if interrupted {
		m.rounds = slices.DeleteFunc(m.rounds, func(s struck) bool { return !s.finished })
	}
	if len(m.rounds) == 0 && len(m.crashed) == 0 || m.scenario.Observes && (interrupted || m.live.violation() != nil) {
		return nil
	}
	return m.scenario.marks(m)
}

// verdict is the worst of what there is to say.
func verdict(r *report.Report, interrupted bool) (report.Verdict, string) {
	operations := display.Several(r.Counts.Operations, "operation", "operations")
	missed := slices.DeleteFunc(slices.Clone(r.Marks), func(m report.Mark) bool { return m.Kept })
	switch {
	case len(r.Violations) > 0:
		return report.Violated, r.Violations[0].Plain
	case interrupted:
		return report.Interrupted, fmt.Sprintf("The drill was interrupted. No guarantee was violated in the %s recorded.", operations)
	case r.Figures.NotChecked:
		return report.Missed, "The cluster's history could not be read in full at the end, so it is unknown whether writes were lost."
	case len(missed) > 0:
		return report.Missed, fmt.Sprintf("Nothing was lost, but a threshold was missed. %s: %s (threshold: %s).",
			missed[0].Name, missed[0].Value, missed[0].Bound)
	case r.Observed && len(r.Rounds) == 0:
		return report.Passed, fmt.Sprintf("No failure was tested: the drill saw no disturbance in %s.", operations)
	}
	return report.Passed, fmt.Sprintf("%s in %s: nothing was lost, no response was wrong, and all thresholds were met.", operations,
		r.RoundCount())
}

func (r *run) name(i int) string {
	if i < 0 {
		return ""
	}
	return r.members[i].Name
}

func (r *run) described() report.Cluster {
	c := report.Cluster{Local: r.cluster.Processes() != nil}
	for i, m := range r.members {
		c.Members = append(c.Members, report.Member{
			Name: m.Name, ID: fmt.Sprintf("%x", r.id(i)), Endpoint: m.Endpoint, Version: r.versions[i],
		})
	}
	return c
}

// counts sums up the requests, the watches and the leases.
func counts(h *history.History) report.Counts {
	c := report.Counts{Operations: len(h.Ops)}
	done := map[string]bool{}
	for _, e := range h.Truth {
		if !e.Deleted {
			done[e.Value] = true
		}
	}
	latencies := map[history.Kind][]time.Duration{}
	kinds := map[history.Kind]*report.KindCount{}
	for i := range h.Ops {
		op := &h.Ops[i]
		k := kinds[op.Kind]
		if k == nil {
			k = &report.KindCount{Kind: op.Kind}
			kinds[op.Kind] = k
		}
		switch op.Outcome {
		case history.OK:
			c.OK++
			k.OK++
			latencies[op.Kind] = append(latencies[op.Kind], op.End-op.Begin)
		case history.Refused:
			c.Refused++
			k.Refused++
		default:
			c.Unknown++
			k.Unknown++
			if done[op.Value] && op.Value != "" {
				c.UnknownDone++
			}
		}
	}
	for _, kind := range []history.Kind{history.Put, history.Swap, history.Delete, history.Get, history.Stale} {
		if k := kinds[kind]; k != nil {
			k.P50, k.P99, k.Max = percentile(latencies[kind], 50), percentile(latencies[kind], 99), percentile(latencies[kind], 100)
			c.ByKind = append(c.ByKind, *k)
		}
	}
	for _, w := range h.Watches {
		for _, b := range w.Batches {
			c.WatchEvents += len(b.Events)
		}
	}
	for _, l := range h.Leases {
		c.Renewals += len(l.Renewals)
	}
	return c
}
