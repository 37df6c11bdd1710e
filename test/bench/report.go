package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// report is what a run has found, in the order of the rows.
type report struct {
	size    size
	rows    []saved
	missing []string // rows that failed
}

func rowOf(name string) row {
	return rows[slices.IndexFunc(rows, func(r row) bool { return r.name == name })]
}

// section is a part of the report for the terminal.
type section struct {
	name    string
	rows    []row
	explain func(io.Writer, size)
}

var sections = []section{
	{"tool", rowsOf("tool-put-1000", "tool-range-1000", "tool-put-1", "tool-range-1", "client-txn-300"), explainSpeed},
	{"modes", modeRows, explainSpeed},
	{"minimal", rowsOf("put-1000", "put-1", "put-4k", "range-1000", "range-serializable-1000", "range-1", "range-10k", "txn-300",
		"mixed-1000", "put-1000-tls", "put-1-tls", "range-1000-tls", "far-apart", "watch-fanout", "watch-latency", "watch-from-send",
		"keep-alive", "users", "watch-idle"), explainSpeed},
	{"everyday", everydayRows, explainEveryday},
	{"variants", variantRows, func(w io.Writer, _ size) { fmt.Fprintln(w) }},
	{"large", rowsOf("memory", "restart", "catch-up", "compaction", "many-keys", "snapshot"), explainSpeed},
	{"membership", rowsOf("failover", "members", "join", "join-busy", "join-idle", "join-apart"), explainSpeed},
	{"k8s", rowsOf("k8s"), explainProfile},
	{"k8s-random", rowsOf("k8s-random"), explainProfile},
	{"k8s-throttled", rowsOf("k8s-throttled"), explainProfile},
	{"storage", storageRows, explainStorage},
	{"isolation", isolationRows, explainIsolation},
	{"cloud", slices.Concat(cloudRows, resumeRows), explainCloud},
}

func rowsOf(names ...string) (found []row) {
	for _, name := range names {
		found = append(found, rowOf(name))
	}
	return found
}

// write prints the report for the terminal: the summary of each section with the targets, and then its raw results.
func (r *report) write(w io.Writer) {
	for _, s := range sections {
		if part := r.of(s); len(part.rows)+len(part.missing) > 0 {
			part.writeSummary(w, s)
			part.writeDetail(w)
			fmt.Fprintln(w)
		}
	}
	fmt.Fprintln(w, "Ratio is QuorumKV's value divided by etcd's. Server CPU and client CPU are in seconds per 100,000 operations.")
}

// of returns the part of the report that belongs to a section.
func (r *report) of(part section) *report {
	names := namesOf(part.rows)
	return &report{
		size:    r.size,
		rows:    slices.DeleteFunc(slices.Clone(r.rows), func(s saved) bool { return !slices.Contains(names, s.Row) }),
		missing: slices.DeleteFunc(slices.Clone(r.missing), func(name string) bool { return !slices.Contains(names, name) }),
	}
}

// writeSummary prints the table that compares the systems with each other and with the targets.
func (r *report) writeSummary(w io.Writer, part section) {
	r.writeOrigin(w)
	part.explain(w, r.size)
	r.writeTable(w)
}

// writeOrigin prints when, with which builds and on which machine the rows were measured.
func (r *report) writeOrigin(w io.Writer) {
	if len(r.rows) == 0 {
		return
	}
	byTime := func(a, b saved) int { return a.Finished.Compare(b.Finished) }
	first, last := slices.MinFunc(r.rows, byTime), slices.MaxFunc(r.rows, byTime)
	fmt.Fprintln(w, first.Machine.origin(dates(first.Finished, last.Finished)))
}

func explainSpeed(w io.Writer, z size) {
	fmt.Fprintf(w, "A round with a fixed duration lasts %v.\n\n", z.duration)
	if z.large != fullSize.large {
		fmt.Fprintf(w, "Large stores have only %d keys in this run.\n\n", z.large)
	}
}

func explainIsolation(w io.Writer, z size) {
	fmt.Fprintf(w, "The lists run for %v, and the puts at full speed for %v.\n\n", listPhase*z.duration, z.sustained())
}

// writeTable prints the lines that have something to compare: a run may have left systems out.
func (r *report) writeTable(w io.Writer) {
	var lines []string
	for _, s := range r.rows {
		rounds := len(s.Results[quorumKV])
		if rounds == 0 || len(s.Results[etcd]) == 0 {
			continue
		}
		workload := fmt.Sprintf("%s (`%s`, %d round%s)", rowOf(s.Row).what, s.Row, rounds, only(rounds > 1, "s"))
		for i, l := range rowOf(s.Row).lines {
			lines = append(lines, fmt.Sprintf("| %s %s", only(i == 0, workload), l.text(s.Results)))
		}
	}
	for _, name := range r.missing {
		lines = append(lines, fmt.Sprintf("| %s (`%s`) | | failed | | | | | no |", rowOf(name).what, name))
	}
	if len(lines) == 0 {
		return
	}
	fmt.Fprintln(w, "| Workload | Metric | QuorumKV | etcd | Ratio | Of echo | Target | Met |")
	fmt.Fprintln(w, "|---|---|---:|---:|---:|---:|---:|---|")
	fmt.Fprintf(w, "%s\n\n", strings.Join(lines, "\n"))
}

// only is text if it is wanted.
func only(wanted bool, text string) string {
	if wanted {
		return text
	}
	return ""
}

func dates(first, last time.Time) string {
	a, b := first.Format(time.DateOnly), last.Format(time.DateOnly)
	if a == b {
		return a
	}
	return a + " to " + b
}

func (l line) text(found results) string {
	ratio := ""
	if rounds := len(ratios(found[quorumKV], found[etcd], l.figure)); !l.total && rounds > 0 {
		ratio = l.compare(found).text(quotient, rounds)
	}
	share := ""
	if len(found[echo]) > 0 {
		share = fmt.Sprintf("%.0f %%", 100*l.share(found))
	}
	met := ""
	if l.asked() != "" {
		met = "no"
		if l.met(found) {
			met = "yes"
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s |", l.work, l.cell(found[quorumKV]), l.cell(found[etcd]), ratio, share, l.asked(), met)
}

// text formats the median, followed by the range if there was more than one round.
func (s spread) text(u unit, rounds int) string {
	return u(s.median) + only(rounds > 1, fmt.Sprintf(" (%s–%s)", u(s.least), u(s.most)))
}

// cell is the figure of one system, with a note if rounds failed or members died.
func (l line) cell(rounds []sample) string {
	values := figures(rounds, l.figure)
	text := l.unit(spreadOf(values).median)
	if l.total {
		text = l.unit(total(rounds, l.figure))
	}
	if failed := int(total(rounds, failedRuns)); failed == len(rounds) {
		text = "failed"
	} else if failed > 0 {
		text += fmt.Sprintf(" (%d of %d rounds failed)", failed, len(rounds))
	}
	return text + only(total(rounds, membersDown) > 0, " (a member died)")
}

// compare divides QuorumKV's figure by etcd's.
func (l line) compare(found results) spread {
	s := spreadOf(ratios(found[quorumKV], found[etcd], l.figure))
	if base := spreadOf(figures(found[etcd], l.figure)).median; l.unpaired && base != 0 {
		s.median = spreadOf(figures(found[quorumKV], l.figure)).median / base
	}
	return s
}

// asked is the target in words; "" when there is none.
func (l line) asked() string {
	if l.none {
		return "none"
	}
	sign := "≥"
	if l.small {
		sign = "≤"
	}
	var parts []string
	if l.ratio != 0 {
		parts = append(parts, fmt.Sprintf("%s %.2fx", sign, l.ratio))
	}
	if l.own != 0 {
		parts = append(parts, sign+" "+l.unit(l.own))
	}
	if l.echo != 0 {
		parts = append(parts, fmt.Sprintf("%s %.0f %% of echo", sign, 100*l.echo))
	}
	return strings.Join(parts, ", ")
}

// met compares the medians with the target. A failure of QuorumKV misses every target, and so does a ratio that could not be computed.
func (l line) met(found results) bool {
	own := found[quorumKV]
	if broken(own) || l.none && total(own, l.figure) > 0 || l.ratio != 0 && len(ratios(own, found[etcd], l.figure)) == 0 {
		return false
	}
	within := func(v, bound float64) bool {
		return bound == 0 || l.small && v <= bound || !l.small && v >= bound
	}
	return within(l.compare(found).median, l.ratio) &&
		within(spreadOf(figures(own, l.figure)).median, l.own) &&
		within(l.share(found), l.echo)
}

func (l line) share(found results) float64 {
	return spreadOf(ratios(found[quorumKV], found[echo], l.figure)).median
}

// columns are figures of many rows; the others are told in words.
var columns = []string{rate, mean, p50, p99, serverCPU, clientCPU, errorCount}

func (r *report) writeDetail(w io.Writer) {
	fmt.Fprintln(w, "| Benchmark | System | Per second | Mean | p50 | p99 | Server CPU | Client CPU | Errors | Other |")
	fmt.Fprintln(w, "|---|---|---:|---:|---:|---:|---:|---:|---:|---|")
	for _, s := range r.rows {
		for _, system := range systemsOf(rowOf(s.Row)) {
			rounds := s.Results[system]
			if len(rounds) == 0 {
				continue
			}
			fmt.Fprintf(w, "| %s | %s |", s.Row, system)
			for _, name := range columns {
				values := figures(rounds, name)
				switch {
				case len(values) == 0:
					fmt.Fprint(w, " |")
				case name == errorCount: // a median would hide them
					fmt.Fprintf(w, " %.0f |", total(rounds, name))
				default:
					fmt.Fprintf(w, " %s |", unitOf[name](spreadOf(values).median))
				}
			}
			fmt.Fprintf(w, " %s |\n", others(rounds))
		}
	}
}

// others are the figures that have no column, with their spread.
func others(rounds []sample) string {
	var names []string
	for _, s := range rounds { // a failed round has other figures
		for name := range s {
			hasMedian := !strings.HasSuffix(name, startedAt)
			if hasMedian && !slices.Contains(columns, name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	var texts []string
	for _, name := range names {
		values := figures(rounds, name)
		texts = append(texts, name+" "+spreadOf(values).text(unitOf[name], len(values)))
	}
	return strings.Join(texts, "; ")
}
