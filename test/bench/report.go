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

// section is a part of the document with its own rows, which can be measured independently of the other sections.
type section struct {
	name    string
	rows    []row
	explain func(io.Writer, size)
}

var sections = []section{{"table", speedRows, explainSpeed}, {"isolation", isolationRows, explainIsolation}}

// write prints all sections. The targets are for the terminal: a published page has only measurements.
func (r *report) write(w io.Writer, targets bool) {
	for _, s := range sections {
		r.writeSection(w, s, targets)
	}
}

// writeSection prints the table of a section and, below it, all figures.
func (r *report) writeSection(w io.Writer, part section, targets bool) {
	names := namesOf(part.rows)
	r = &report{
		size:    r.size,
		rows:    slices.DeleteFunc(slices.Clone(r.rows), func(s saved) bool { return !slices.Contains(names, s.Row) }),
		missing: slices.DeleteFunc(slices.Clone(r.missing), func(name string) bool { return !slices.Contains(names, name) }),
	}
	if len(r.rows) == 0 {
		return
	}
	first, last := r.rows[0], r.rows[0]
	for _, s := range r.rows {
		if s.Finished.Before(first.Finished) {
			first = s
		}
		if s.Finished.After(last.Finished) {
			last = s
		}
	}
	fmt.Fprintf(w, "%s. %s.\n\n", dates(first.Finished, last.Finished), first.Machine)
	part.explain(w, r.size)
	r.writeTable(w, targets)
	r.writeTwins(w)
	r.writeDetail(w)
	fmt.Fprintln(w)
}

func explainSpeed(w io.Writer, z size) {
	fmt.Fprintf(w, `Three nodes of each system and the clients run on this machine, in turns. Figures are medians of %d rounds of %v, or of
the time that the work takes (1,000,000 keys: %d rounds; failover: %d leaders). Ratio: QuorumKV's figure divided by etcd's in the same
round (failover: in all rounds), with the lowest and the highest in parentheses. Echo: QuorumKV's figure as a share of the echo server's.

`, z.rounds, z.duration, z.roundsOf(rowOf("memory")), z.roundsOf(rowOf("failover")))
	if z.large != fullSize.large {
		fmt.Fprintf(w, "Large stores have only %d keys in this run.\n\n", z.large)
	}
}

func explainIsolation(w io.Writer, z size) {
	fmt.Fprintf(w, `Rounds: %d. Elections, lost leases and failed requests are totals of all rounds; other figures are medians. The lists run for %v,
and the puts at full speed for %v. Ratio: QuorumKV's figure divided by etcd's in the same round, with the lowest and the highest in parentheses.

`, z.roundsOf(isolationRows[0]), listPhase*z.duration, z.sustained())
}

// writeTable prints the lines that have something to compare: a run may have left systems out.
func (r *report) writeTable(w io.Writer, targets bool) {
	var lines []string
	for _, s := range r.rows {
		for _, l := range rowOf(s.Row).lines {
			if len(s.Results[quorumKV]) > 0 && len(s.Results[etcd]) > 0 {
				lines = append(lines, l.text(s.Results, targets))
			}
		}
	}
	for _, name := range r.missing {
		lines = append(lines, fmt.Sprintf("| %s | failed | | | |%s", rowOf(name).what, only(targets, " | no |")))
	}
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(w, "| work | QuorumKV | etcd | ratio | echo |%s\n", only(targets, " target | met |"))
	fmt.Fprintf(w, "|---|---:|---:|---:|---:|%s\n", only(targets, "---:|---|"))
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

func (l line) text(found results, targets bool) string {
	ratio := ""
	if !l.total && len(ratios(found[quorumKV], found[etcd], l.figure)) > 0 {
		s := l.compare(found)
		ratio = fmt.Sprintf("%.2f (%.2f–%.2f)", s.median, s.least, s.most)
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
	return fmt.Sprintf("| %s | %s | %s | %s | %s |%s", l.work, l.cell(found[quorumKV]), l.cell(found[etcd]), ratio, share,
		only(targets, fmt.Sprintf(" %s | %s |", l.asked(), met)))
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
	fmt.Fprint(w, `All figures are medians. CPU is in seconds per 100,000 operations: of all servers together, and of the clients.

`)
	fmt.Fprintln(w, "| row | system | per second | mean | p50 | p99 | server CPU | client CPU | errors | other |")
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
			if !slices.Contains(columns, name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	var texts []string
	for _, name := range names {
		v, u := spreadOf(figures(rounds, name)), unitOf[name]
		texts = append(texts, fmt.Sprintf("%s %s (%s–%s)", name, u(v.median), u(v.least), u(v.most)))
	}
	return strings.Join(texts, "; ")
}
