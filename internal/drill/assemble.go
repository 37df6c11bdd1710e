package drill

import (
	"errors"
	"fmt"
	"slices"
	"strings"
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
	out.Timeline.Holds = holds(h)
	out.Partitions = m.partitions(out.Timeline.Holds)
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
	if loss := result.Loss; loss.Writes > 0 {
		out.Figures.WritesLost, out.Figures.LostPeriod = loss.Writes, loss.To-loss.From
	}
	out.Premises, out.Done = m.premises(), r.faultsDone()
	wholeRun := m.wholeRun()
	if len(out.Violations) == 0 { // a round without its fault has measured something else than its thresholds say
		m.rounds = slices.DeleteFunc(m.rounds, func(s struck) bool { return !m.proves(s, r.scenario.premises...) })
	}
	_, aborted := errors.AsType[abortError](r.stuck)
	out.Marks = m.marks(interrupted || aborted)
	if len(m.rounds) > 0 && !r.scenario.Observes {
		out.Marks = append(out.Marks, wholeRun)
	}
	if r.silentWatches > 0 && r.stuck == nil && !interrupted {
		out.Marks = append(out.Marks, none("watches of the client with all endpoints that fell silent", r.silentWatches,
			"Such a watch misses events without an error."))
	}
	finished := slices.DeleteFunc(slices.Clone(r.rounds), func(s struck) bool { return !s.finished })
	if r.stuck != nil && r.scenario.Observes {
		out.Marks, aborted = []report.Mark{none("observations that ended early", 1, "The summary has the reason.")}, true
	} else if r.stuck != nil && len(finished) < r.options.Rounds {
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
	if aborted {
		out.Aborted = r.stuck.Error()
	}
	out.Verdict, out.Summary = verdict(out, interrupted)
	if out.Verdict != report.Missed {
		out.Aborted = ""
	} else if aborted {
		out.Summary += " " + r.adviceAfterAbort()
	}
	if result.Loss.Writes > 1 && r.external() {
		out.Summary = r.describeLoss(result.Loss)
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

func (r *run) adviceAfterAbort() string {
	switch {
	case !r.etcd:
		return "Check the cluster with quorumctl doctor."
	case errors.Is(r.stuck, errNoWrites):
		return "If this is normal for your etcd, pass its --election-timeout to the drill, or raise --max-write-gap."
	}
	return "Check the cluster with quorumctl endpoint status --cluster."
}

// describeLoss tells an operator which writes an external fault or a restore has cost.
func (r *run) describeLoss(loss check.Loss) string {
	start := time.Now().Add(-r.rec.Now())
	text := fmt.Sprintf("The cluster acknowledged these writes between %s and %s, and lacks them at the end of the drill.",
		start.Add(loss.From).Format(time.TimeOnly), start.Add(loss.To).Format("15:04:05 MST"))
	if loss.FromStart {
		text += " They include the drill's first write, so data from before the drill may be lost too."
	}
	if r.load.OtherCluster() != 0 {
		return text + " The cluster ID changed, as it does when a backup is restored."
	}
	return text + " Unless older data was restored, check whether the disks ignore flushes."
}

// faultsDone lists the built-in faults that the rounds have injected.
func (r *run) faultsDone() string {
	if r.external() {
		return ""
	}
	var faults []string
	count := map[string]int{}
	for _, s := range r.rounds {
		if count[s.what] == 0 {
			faults = append(faults, s.what)
		}
		count[s.what]++
	}
	if len(faults) == 0 {
		return "No fault was injected."
	}
	for i, what := range faults {
		faults[i] = fmt.Sprintf("%s (%s)", what, display.Several(count[what], "round", "rounds"))
	}
	return "Under load, members had these faults: " + strings.Join(faults, "; ") + "."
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
