package main

import (
	"strings"
	"testing"
)

func TestBothClients(t *testing.T) {
	r := &report{}
	written := func() string {
		var out strings.Builder
		r.writeTwins(&out)
		return out.String()
	}
	measured := func(row string, own, base float64) {
		all := func(v float64) []sample { return []sample{{rate: v, mean: v, p99: v, serverCPU: v}} }
		r.rows = append(r.rows, saved{Row: row, Results: results{quorumKV: all(own), etcd: all(base)}})
	}
	for _, pair := range twins {
		measured(pair.own, 3000, 1000)
	}
	if got := written(); got != "" {
		t.Errorf("a run with one client has a table of both:\n%s", got)
	}
	for _, pair := range twins {
		measured(pair.etcds, 1200, 800)
	}
	got, want := written(), "| put, 1,000 clients: per second | 3000/s | 1000/s | 3.00 | 1200/s | 800/s | 1.50 |\n"
	if !strings.Contains(got, want) || strings.Count(got, "| 1.50 |\n") != len(twins) {
		t.Errorf("want %d lines like %q:\n%s", len(twins), want, got)
	}
}
