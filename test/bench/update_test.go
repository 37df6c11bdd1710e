package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/publish"
)

func TestUpdateReplacesOnlyMeasuredRows(t *testing.T) {
	readme, page := copyPages(t)
	data := filepath.Join(publish.Dir(page), resultsFile)
	all := func() string { return readFile(t, readme) + readFile(t, page) + readFile(t, data) }
	old := publishedReport()
	testkit.Must(t, old.publish(page))
	s := *old.rowNamed("tool-range-1000")
	s.Machine.QuorumKV, s.Machine.CPUs = "v2", 64
	s.Results = results{quorumKV: {{rate: 5}, {rate: 7, slowestRequest + startedAt: 1800000000.123}}, etcd: {{rate: 1}, {rate: 1}}}
	before := all()
	if err := (&report{rows: []saved{s}, missing: []string{"bulk"}}).update(page); err == nil || all() != before {
		t.Fatalf("a failed run must change nothing, and return an error: %v", err)
	}
	testkit.Must(t, (&report{rows: []saved{s}}).update(page))
	updated := all()
	for _, want := range []string{
		"| Linearizable reads, same tool | 6.00/s | 1.00/s | 6.0× better | v2 |\n",
		"| Puts, 1,000 clients | 2.00/s | 1.00/s | 2.0× better | v1 |\n",
		"Measured with QuorumKV v1.", old.rows[0].Machine.hardware(), "QuorumKV v2 on 2026-11-26: Machine: 64 CPUs",
		"v2,tool-range-1000,2,slowest request at,1800000000.123\n",
	} {
		if !strings.Contains(updated, want) {
			t.Errorf("the pages lack %q", want)
		}
	}
	if strings.Contains(updated, "v1,tool-range-1000,") {
		t.Error("the replaced rounds remain")
	}
	if err := (&report{}).update(page); err != nil || all() != updated {
		t.Errorf("an update without rows must reproduce the pages: %v", err)
	}
}

func TestParseUpdate(t *testing.T) {
	o, err := parse([]string{"-update", "-document=x", "-rows=cloud-k8s", "-rounds=5"})
	testkit.Must(t, err)
	if o.document != "x" || o.size.roundsOf(rowOf("cloud-k8s")) != 5 || o.size.kubernetes != publishedSize().kubernetes {
		t.Errorf("got %+v, want five rounds at the published size", o)
	}
	for _, arg := range []string{"-document=", "-rows=put-1", "-duration=1s", "-traces=x", "-quick"} {
		if _, err := parse([]string{"-update", "-document=x", arg}); err == nil {
			t.Errorf("-update accepts %s", arg)
		}
	}
}
