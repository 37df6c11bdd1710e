package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// twin is work that two rows measure: one with the benchmark's own client, the other with one of etcd's.
type twin struct {
	work       string
	own, etcds string // rows
	figure     string
}

var twins = []twin{
	{"put, 1,000 clients: per second", "put-1000", "tool-put-1000", rate},
	{"the same: p99 latency", "put-1000", "tool-put-1000", p99},
	{"the same: server CPU seconds per 100,000 puts", "put-1000", "tool-put-1000", serverCPU},
	{"linearizable range, 1,000 clients: per second", "range-1000", "tool-range-1000", rate},
	{"compare-and-swap, 300 clients: per second", "txn-300", "client-txn-300", rate},
	{"put, 1 client: mean latency", "put-1", "tool-put-1", mean},
	{"linearizable range, 1 client: mean latency", "range-1", "tool-range-1", mean},
}

// writeTwins prints both clients side by side, for the work that the run has with both.
func (r *report) writeTwins(w io.Writer) {
	var lines []string
	for _, t := range twins {
		if own, etcds := r.cells(t.own, t.figure), r.cells(t.etcds, t.figure); own != "" && etcds != "" {
			lines = append(lines, fmt.Sprintf("| %s | %s | %s |", t.work, own, etcds))
		}
	}
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(w, `Both clients side by side. etcd's client is its benchmark tool, and for compare-and-swap its Go client.

| work | minimal client: QuorumKV | etcd | ratio | etcd's client: QuorumKV | etcd | ratio |
|---|---:|---:|---:|---:|---:|---:|
%s

`, strings.Join(lines, "\n"))
}

// cells are a figure of both systems and its ratio, "" if the run has not compared them in that row.
func (r *report) cells(row, figure string) string {
	at := slices.IndexFunc(r.rows, func(s saved) bool { return s.Row == row })
	if at < 0 {
		return ""
	}
	found := r.rows[at].Results
	own, base := figures(found[quorumKV], figure), figures(found[etcd], figure)
	if len(own) == 0 || len(base) == 0 {
		return ""
	}
	lines := rowOf(row).lines
	l := lines[slices.IndexFunc(lines, func(l line) bool { return l.figure == figure })]
	return fmt.Sprintf("%s | %s | %.2f", l.unit(spreadOf(own).median), l.unit(spreadOf(base).median), l.compare(found).median)
}
