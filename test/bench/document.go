package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/publish"
)

const resultsFile = "results.csv"

// publishedSize fits the published rows into about an hour on two cores.
func publishedSize() size {
	z := fullSize
	z.rounds, z.longRounds, z.untilDecided = 3, 2, true
	z.isolation.sustained = 10
	z.kubernetes.duration = time.Minute
	return z
}

// entry is a line of a published table: one figure of one row. Without a label, it has the description of the row.
type entry struct{ label, row, figure string }

func (e entry) line() line {
	lines := rowOf(e.row).lines
	return lines[slices.IndexFunc(lines, func(l line) bool { return l.figure == e.figure })]
}

// table is a section of a published page.
type table struct {
	section  string
	entries  []entry
	variants []everydayVariant     // each adds a column
	columns  []entry               // if any, each entry names only a row, and each column a figure of both systems
	explain  func(io.Writer, size) // may be nil
}

// tables make up docs/benchmarks.md. They determine which rows a run without options measures.
var tables = []table{
	{section: "tool", entries: []entry{
		{"Puts, 1,000 clients", "tool-put-1000", rate},
		{"p99 latency of these puts", "tool-put-1000", p99},
		{"Linearizable reads, 1,000 clients", "tool-range-1000", rate},
		{"p99 latency of these reads", "tool-range-1000", p99},
		{"Compare-and-swap, 300 clients", "client-txn-300", rate},
		{"p99 latency of compare-and-swap", "client-txn-300", p99},
		{"Mean put latency, one client", "tool-put-1", mean},
		{"Mean read latency, one client", "tool-range-1", mean},
		{"From sending a put to its event on 100 watchers, median", "watch-from-send", p50},
		{"p99 of that time", "watch-from-send", p99},
	}},
	{section: "modes", entries: entriesOf(namesOf(modeRows), ""), columns: []entry{
		{label: "Rate", figure: rate}, {label: "p99", figure: p99},
		{label: "CPU per 100,000", figure: serverCPU}, {label: "Peak memory", figure: memoryPeak},
	}},
	{section: "everyday", variants: everydayVariants,
		entries: entriesOf(slices.Concat(variedOperations, []string{"op-snapshot", "op-bulk-load", "op-delete", "op-compact", "op-defragment"}), operationTime)},
	{section: "streams", entries: []entry{
		{"Events to 1,000 watchers", "watch-fanout", rate},
		{"p99 event latency at 5,000 puts/s", "watch-latency", p99},
		{"CPU time of 200 watches that resume 10 events behind", "resume-small", totalCPU},
		{"The same, 2,000 scattered events behind", "resume-events", totalCPU},
		{"The same, 20,000 events behind", "resume-busy", totalCPU},
		{"Keep-alives for 10,000 leases", "keep-alive", rate},
		{"Memory per idle member, a million keys", "memory", heapMemory},
		{"Follower restart, a million keys", "restart", readyTime},
	}},
	{section: "isolation", entries: []entry{
		{"p99 of small writes, alone", "noisy-lists", aloneWriteP99},
		{"p99 of small writes beside lists", "noisy-lists", smallWriteP99},
		{"List throughput, MB/s", "noisy-lists", megabytes},
		{"p99 of small writes beside bulk writes", "noisy-writes", smallWriteP99},
		{"Bulk write throughput", "noisy-writes", rate},
		{"Leases of 2 s lost beside bulk writes", "noisy-writes", leasesLost},
	}},
	{section: "k8s", explain: explainProfile, entries: []entry{
		{"p99 latency of pod writes", "k8s-random", podP99},
		{"An API server's relist", "k8s-random", relistTime},
		{"Server CPU, in cores", "k8s-random", serverCores},
		{"Peak memory", "k8s-random", memoryPeak},
		{"Database size", "k8s-random", fileAtEnd},
		{"Failed writes", "k8s-random", failedWrites},
	}},
	{section: "cloud", entries: []entry{
		{"1,000 Kubernetes nodes, 3,000 IOPS: median write", "cloud-k8s", p50},
		{"Their p99", "cloud-k8s", p99},
		{"200 Kubernetes nodes, 500 IOPS: median write", "cloud-k8s-500", p50},
		{"Their p99", "cloud-k8s-500", p99},
		{"Compaction, 3,000 IOPS", "cloud-compact", heavyTime},
		{"Slowest put during it", "cloud-compact", longestWrite},
		{"Compaction, 500 IOPS", "cloud-compact-500", heavyTime},
		{"Slowest put during it", "cloud-compact-500", longestWrite},
		{"Defragmentation, 500 IOPS", "cloud-defragment", heavyTime},
		{"Slowest put during it", "cloud-defragment", longestWrite},
		{"Bulk writes of 500 KB, 20 MB/s", "cloud-bulk", rate},
		{"p99 of small puts beside them", "cloud-bulk", p99},
		{"Bulk writes of 128 puts, unlimited disk", "bulk", rate},
		{"p99 of small puts beside them", "bulk", p99},
	}},
}

// headline is the table of the README.
var headline = table{section: "headline", entries: []entry{
	{"Puts, 1,000 clients of etcd's `benchmark` tool", "tool-put-1000", rate},
	{"Linearizable reads, same tool", "tool-range-1000", rate},
	{"p99 write latency of 1,000 simulated Kubernetes nodes, disk limited to 3,000 IOPS", "cloud-k8s", p99},
	{"Memory per idle member with a million keys", "memory", heapMemory},
	{"Slowest put during a compaction, 3,000 IOPS", "cloud-compact", longestWrite},
	{"Duration of a defragmentation under load, 500 IOPS", "cloud-defragment", heavyTime},
}}

func entriesOf(rows []string, figure string) (entries []entry) {
	for _, name := range rows {
		entries = append(entries, entry{row: name, figure: figure})
	}
	return entries
}

// publishedRows returns the names of the rows that the tables show, and of the other rows of -cloud, which only results.csv has.
func publishedRows() []string {
	names := namesOf(slices.Concat(variantRows, cloudRows, resumeRows))
	for _, t := range tables {
		for _, e := range t.entries {
			if !slices.Contains(names, e.row) {
				names = append(names, e.row)
			}
		}
	}
	return names
}

// publish writes the raw results, the tables of the document, and the headline of the README in the directory above the document.
func (r *report) publish(document string) error {
	var hardware string
	if len(r.rows) > 0 {
		hardware = r.rows[0].Machine.hardware()
	}
	return r.writePages(document, hardware)
}

// writePages is publish with a given text for the section "machine".
func (r *report) writePages(document, machines string) error {
	if missing := slices.DeleteFunc(publishedRows(), func(row string) bool { return r.resultsOf(row) != nil }); len(missing) > 0 {
		return fmt.Errorf("%s is unchanged, because these rows failed or were skipped: %s\n"+
			"Run the command again with -resume to measure only these rows", document, strings.Join(missing, ", "))
	}
	if err := publish.Write(document, resultsFile, []string{"benchmark", "round", "metric", "value"}, r.records()); err != nil {
		return err
	}
	if err := publish.StateBuild(document); err != nil {
		return err
	}
	if err := publish.Replace(document, "machine", machines); err != nil {
		return err
	}
	for _, t := range tables {
		if err := publish.Replace(document, t.section, r.markdown(t)); err != nil {
			return err
		}
	}
	return publish.Replace(filepath.Join(filepath.Dir(document), "..", "README.md"), headline.section, r.markdown(headline))
}

// records returns every figure of every round.
func (r *report) records() (records []publish.Record) {
	for _, s := range r.rows {
		version := map[string]string{quorumKV: s.Machine.QuorumKV, etcd: s.Machine.Etcd}
		for _, system := range []string{quorumKV, etcd} {
			for round, found := range s.Results[system] {
				for _, metric := range slices.Sorted(maps.Keys(found)) {
					bits := 32
					if strings.HasSuffix(metric, startedAt) {
						bits = 64 // keeps the milliseconds
					}
					records = append(records, publish.Record{
						"date": s.Finished.Format(time.DateOnly), "system": system, "version": version[system], "benchmark": s.Row,
						"round": strconv.Itoa(round + 1), "metric": metric, "value": strconv.FormatFloat(found[metric], 'f', -1, bits),
					})
				}
			}
		}
	}
	return records
}

func (r *report) markdown(t table) string {
	var text strings.Builder
	if t.explain != nil {
		t.explain(&text, r.size)
	}
	builds := r.buildsOf(t.variants, t.entries...)
	mixed := len(builds) > 1
	if !mixed && slices.ContainsFunc(r.rows, func(s saved) bool { return s.Machine.QuorumKV != builds[0] }) {
		fmt.Fprintf(&text, "Measured with QuorumKV %s.\n\n", builds[0])
	}
	headings, alignment := t.header()
	fmt.Fprintf(&text, "| | %s |%s\n|---|%s\n", strings.Join(headings, " | "), only(mixed, " Build |"), alignment+only(mixed, "---|"))
	for _, e := range t.entries {
		cells := r.cells(t, e)
		if mixed {
			cells = append(cells, strings.Join(r.buildsOf(t.variants, e), ", "))
		}
		fmt.Fprintf(&text, "| %s | %s |\n", cmp.Or(e.label, rowOf(e.row).what), strings.Join(cells, " | "))
	}
	return text.String()
}

func (t table) header() (headings []string, alignment string) {
	if t.columns != nil {
		for _, c := range t.columns {
			headings = append(headings, c.label)
		}
		return headings, strings.Repeat("---:|", len(headings))
	}
	headings = []string{"QuorumKV", "etcd", "QuorumKV is"}
	for _, v := range t.variants {
		headings = append(headings, "With "+v.what)
	}
	return headings, "---:|---:|---|" + strings.Repeat("---|", len(t.variants))
}

func (r *report) cells(t table, e entry) (cells []string) {
	found := r.resultsOf(e.row)
	if t.columns != nil {
		for _, c := range t.columns {
			cells = append(cells, entry{row: e.row, figure: c.figure}.line().pair(found))
		}
		return cells
	}
	l := e.line()
	cells = []string{l.cell(found[quorumKV]), l.cell(found[etcd]), l.verdict(found)}
	for _, v := range t.variants {
		cells = append(cells, l.verdict(r.resultsOf(e.row+v.suffix)))
	}
	return cells
}

// buildsOf returns the distinct versions of QuorumKV with which entries and their variants were measured.
func (r *report) buildsOf(variants []everydayVariant, entries ...entry) (builds []string) {
	var names []string
	for _, e := range entries {
		names = append(names, e.row)
		for _, v := range variants {
			names = append(names, e.row+v.suffix)
		}
	}
	for _, s := range r.rows {
		if slices.Contains(names, s.Row) && !slices.Contains(builds, s.Machine.QuorumKV) {
			builds = append(builds, s.Machine.QuorumKV)
		}
	}
	return builds
}

// resultsOf returns nil for a row that was not measured.
func (r *report) resultsOf(row string) results {
	for _, s := range r.rows {
		if s.Row == row {
			return s.Results
		}
	}
	return nil
}
