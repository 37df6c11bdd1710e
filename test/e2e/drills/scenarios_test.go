package drills

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// quick are short forms of all scenarios, as people would type them. The flag -full-length runs them at full length.
var quick = map[string][]string{
	"failover":        {"--rounds", "2", "--duration", "10s"},
	"handover":        {"--rounds", "3", "--duration", "8s"},
	"split-brain":     {"--duration", "18s"},
	"rolling-restart": {"--duration", "6s"},
	"disk-stall":      {"--duration", "14s"},
	"disk-full":       {"--duration", "9s"},
	"pause":           {"--duration", "16s"},
	"minority-down":   {"--rounds", "1", "--duration", "6s"},
	"majority-down":   {"--duration", "6s"},
	"zone-outage":     {"--duration", "16s", "--leader-priority", "a=2,c=0"},
	"replace-member":  {"--duration", "12s"},
	"slow-network":    {"--duration", "7s"},
	"flapping-link":   {"--duration", "7s"},
	"gray-failure":    {"--duration", "10s"},
	"observe":         {"--duration", "1s"},
	"noisy-neighbor":  {"--keys", "2000", "--duration", "10s"},
}

var (
	fullLength  = flag.Bool("full-length", false, "run all drills, and at their default length")
	keptReports = flag.String("reports", "", "keep the reports of the scenarios in this directory")
)

// TestScenarios runs every scenario on a cluster of its own.
func TestScenarios(t *testing.T) {
	for _, s := range drill.Scenarios() {
		short, ok := quick[s.Name]
		if !ok {
			t.Errorf("%s has no short form here", s.Name)
		}
		t.Run(s.Name, func(t *testing.T) { passes(t, s.Name, "3", short) })
	}
}

// TestFiveMembers runs the scenarios on five that differ there: the minority has two.
func TestFiveMembers(t *testing.T) {
	t.Run("failover", func(t *testing.T) { passes(t, "failover", "5", quick["failover"]) })
	t.Run("split-brain", func(t *testing.T) { passes(t, "split-brain", "5", []string{"--rounds", "1", "--duration", "7s"}) })
}

// TestOverTLS cuts members off and kills them while all connections are encrypted.
func TestOverTLS(t *testing.T) {
	scenarios := []string{"failover"} // does both
	if *fullLength {
		scenarios = append(scenarios, "split-brain")
	}
	for _, name := range scenarios {
		t.Run(name, func(t *testing.T) {
			dir := passes(t, name, "3", quick[name], "--tls")
			log, err := os.ReadFile(filepath.Join(dir, "n1.log"))
			if err != nil || !bytes.Contains(log, []byte("https://")) || bytes.Contains(log, []byte("http://")) {
				t.Errorf("n1 also knows addresses without TLS (%v):\n%s", err, log)
			}
		})
	}
}

// passes runs a drill with its short form, or at full length, and with the flags that are always there. It returns the folder of
// the report.
func passes(t *testing.T, scenario, members string, short []string, always ...string) string {
	t.Helper()
	reports := cmp.Or(*keptReports, t.TempDir())
	if *fullLength && scenario != "observe" {
		short = nil
	}
	dir := filepath.Join(reports, fmt.Sprintf("%s-%s%s", scenario, members, strings.Join(always, "")))
	args := slices.Concat([]string{"drill", scenario, "--local", members, "--report", dir, "--seed", fmt.Sprint(testkit.Seed(t))}, always, short)
	got := quorumctl(t, args...)
	defer func() {
		if t.Failed() {
			t.Logf("quorumctl %v: exit code %d\n%s\n%s", args, got.code, got.stderr, got.stdout)
		}
	}()
	r := readReport(t, dir)
	if !Acceptable(r) {
		t.Fatalf("%s: %s", r.Verdict, r.Summary)
	}
	wantCode := 1
	if r.Verdict == report.Passed {
		wantCode = 0
	}
	if got.code != wantCode || len(r.Violations) > 0 || r.Counts.OK == 0 {
		t.Errorf("exit code %d, and the report says %s", got.code, r.Verdict)
	}
	if r.Observed && len(r.Rounds) == 0 && !strings.HasPrefix(r.Summary, "No failure was tested") {
		t.Errorf("summary without a disturbance: %s", r.Summary)
	}
	checkNeighbors(t, r.Neighbors)
	for _, m := range r.Marks {
		t.Logf("%s: %s (%s)", m.Name, m.Value, m.Bound)
	}
	return dir
}
