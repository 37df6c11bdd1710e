package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestReplaceSection(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("before\n<!-- table: begin -->\nold\n<!-- table: end -->\nafter\n<!-- growth: begin -->x<!-- growth: end -->\n")
	for range 2 {
		if err := replaceSection(path, "table", "| new |\n"); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	want := "before\n<!-- table: begin -->\n\n| new |\n\n<!-- table: end -->\nafter\n<!-- growth: begin -->x<!-- growth: end -->\n"
	if err != nil || string(got) != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
	for _, text := range []string{"", "<!-- table: begin -->", "<!-- table: end --> <!-- table: begin -->"} {
		write(text)
		if err := replaceSection(path, "table", "new"); err == nil {
			t.Errorf("a page without the section is accepted: %q", text)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

const publishedPage = "../../docs/benchmarks.md"

// copyPages copies the published page and its results file to a temporary directory, and returns the path of the page.
func copyPages(t *testing.T) string {
	t.Helper()
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.CopyFS(assetsDir(page), os.DirFS(assetsDir(publishedPage))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(page, []byte(readFile(t, publishedPage)), 0o600); err != nil {
		t.Fatal(err)
	}
	return page
}

// TestPublish checks that the published pages have a block for every section, and that each result goes to the right page.
func TestPublish(t *testing.T) {
	page := copyPages(t)
	if err := testReport().publish(page, rowNames()); err != nil {
		t.Fatal(err)
	}
	const summaryLine, rawLine = "| Throughput | 2000/s | 1000/s | 2.00 (1.00–3.00) |\n", "| range-1000 | quorumkv | 2000 |"
	if text := readFile(t, page); !strings.Contains(text, summaryLine) || strings.Contains(text, rawLine) {
		t.Errorf("the page must have %q and not %q:\n%s", summaryLine, rawLine, text)
	}
	if text := readFile(t, resultsFile(page)); !strings.Contains(text, rawLine) || strings.Contains(text, summaryLine) {
		t.Errorf("the results file must have %q and not %q:\n%s", rawLine, summaryLine, text)
	}
}

func TestPublishKeepsOtherSections(t *testing.T) {
	page := copyPages(t)
	if err := testReport().publish(page, namesOf(isolationRows)); err != nil {
		t.Fatal(err)
	}
	for path, original := range map[string]string{page: publishedPage, resultsFile(page): resultsFile(publishedPage)} {
		got, gotRest, _ := strings.Cut(readFile(t, path), "<!-- isolation: begin -->")
		want, wantRest, _ := strings.Cut(readFile(t, original), "<!-- isolation: begin -->")
		if got != want || gotRest == wantRest {
			t.Errorf("%s: only the isolation section must change, got:\n%s%s", original, got, gotRest)
		}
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
