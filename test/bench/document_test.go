package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/publish"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// copyPages copies the README and the published page to a temporary directory, and returns their paths.
func copyPages(t *testing.T) (readme, page string) {
	t.Helper()
	dir := t.TempDir()
	readme, page = filepath.Join(dir, "README.md"), filepath.Join(dir, "docs", "benchmarks.md")
	testkit.Must(t, os.MkdirAll(publish.Dir(page), 0o700))
	testkit.Must(t, os.WriteFile(readme, []byte(readFile(t, "../../README.md")), 0o600))
	testkit.Must(t, os.WriteFile(page, []byte(readFile(t, "../../docs/benchmarks.md")), 0o600))
	return readme, page
}

// publishedReport has all published rows. Every figure is 2 for QuorumKV and 1 for etcd.
func publishedReport() *report {
	r := &report{size: publishedSize()}
	for _, name := range publishedRows() {
		own, base := sample{}, sample{}
		for _, l := range rowOf(name).lines {
			own[l.figure], base[l.figure] = 2, 1
		}
		s := testReport().rows[0]
		s.Row, s.Results = name, results{quorumKV: {own}, etcd: {base}}
		r.rows = append(r.rows, s)
	}
	return r
}

// TestPublish also checks that the pages have a section for every table, and that every entry names a line of a measured row.
func TestPublish(t *testing.T) {
	readme, page := copyPages(t)
	testkit.Must(t, publishedReport().publish(page))
	for path, lines := range map[string][]string{
		page: {
			"All figures were measured on 2026-11-26 with QuorumKV v1 and etcd 3.7.3.\n",
			"| Puts, 1,000 clients | 2.00/s | 1.00/s | 2.0× better |\n",
			"| 2 calls of HashKV | 2.00 s | 1.00 s | **2.0× worse** | **2.0× worse** | **2.0× worse** |\n",
			"| A snapshot | 2.00 s | 1.00 s | **2.0× worse** |  |  |\n",
			"| `stm`, 100 clients | 2.00/s / 1.00/s | **2.00 s / 1.00 s** | **2.00 s / 1.00 s** | **2.00 B / 1.00 B** |\n",
			"with 7500 stored pods",
		},
		readme: {"| Linearizable reads, same tool | 2.00/s | 1.00/s | 2.0× better |\n"},
		filepath.Join(publish.Dir(page), "results.csv"): {"\n2026-11-26,etcd,3.7.3,tool-put-1000,1,per second,1\n"},
	} {
		text := readFile(t, path)
		for _, want := range lines {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q:\n%s", path, want, text)
			}
		}
		if strings.Contains(text, "| failed | failed |") {
			t.Errorf("%s shows a row that was not measured:\n%s", path, text)
		}
	}
}

func TestFailedRunIsNotPublished(t *testing.T) {
	_, page := copyPages(t)
	before, r := readFile(t, page), publishedReport()
	r.rows = r.rows[1:]
	if err := r.publish(page); err == nil || readFile(t, page) != before {
		t.Errorf("benchmarks.md must stay unchanged, with an error: %v", err)
	}
}

// TestStore takes results back that were measured alike, and no others.
func TestStore(t *testing.T) {
	s := store{filepath.Join(t.TempDir(), "results")}
	like := saved{Row: "put-1", Machine: machine{CPUs: 2, QuorumKV: "v1"}, Build: "abc", Rounds: 5, Seconds: 3, Large: 9}
	if _, ok, err := s.load(like); ok || err != nil {
		t.Fatalf("an empty store has results: %v, %v", ok, err)
	}
	full := like
	full.Finished, full.Results = time.Unix(1e9, 0).UTC(), results{etcd: {{p99: 0.5}, {p99: 0.25}}}
	if err := s.save(full); err != nil {
		t.Fatal(err)
	}
	got, ok, err := s.load(like)
	if !ok || err != nil || got.Results[etcd][1][p99] != 0.25 || !got.Finished.Equal(full.Finished) {
		t.Errorf("%+v, %v, %v", got, ok, err)
	}
	for _, change := range []func(*saved){
		func(v *saved) { v.Row = "put-4k" },
		func(v *saved) { v.Machine.QuorumKV = "v2" },
		func(v *saved) { v.Build = "abd" },
		func(v *saved) { v.Rounds = 4 },
		func(v *saved) { v.Seconds = 2 },
		func(v *saved) { v.Large = 8 },
		func(v *saved) { v.Profile = 60 },
		func(v *saved) { v.Writes = 30 },
	} {
		other := like
		change(&other)
		if _, ok, err := s.load(other); ok || err != nil {
			t.Errorf("results of %+v are taken for those of %+v (%v)", like, other, err)
		}
	}
	if err := os.WriteFile(s.path("put-1"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.load(like); err == nil {
		t.Error("a broken file is accepted")
	}
}
