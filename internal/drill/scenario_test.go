package drill

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

var update = flag.Bool("update", false, "rewrite the table of scenarios in docs/drills.md")

// TestDocumentation checks the table of scenarios in docs/drills.md. The command reference has their full descriptions.
func TestDocumentation(t *testing.T) {
	const path = "../../docs/drills.md"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const mark = "from the scenarios themselves. -->\n"
	hand, rest, ok := strings.Cut(string(text), mark)
	if !ok {
		t.Fatalf("%s has no line that ends in %q", path, mark)
	}
	var want strings.Builder
	want.WriteString("\n| Scenario | What it does | Rounds | Fault |\n|---|---|---|---|\n")
	for _, s := range Scenarios() {
		does, rounds, hold := s.Short, fmt.Sprint(s.Rounds), s.Hold.String()
		if s.NeedsProcesses {
			does += " (`--local` only)"
		}
		if s.Rounds == 0 {
			rounds = "one per member"
		}
		if s.Observes {
			rounds, hold = "none", "yours"
		}
		if s.localRounds > 0 {
			rounds += fmt.Sprintf(" (`--local`: %d)", s.Rounds+s.localRounds)
		}
		fmt.Fprintf(&want, "| [%s](reference/quorumctl.md#quorumctl-drill-%[1]s) | %s | %s | %v |\n", s.Name, does, rounds, hold)
	}
	if *update {
		if err := os.WriteFile(path, []byte(hand+mark+want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if rest != want.String() {
		t.Errorf("%s differs from the scenarios: go test ./internal/drill -run TestDocumentation -update", path)
	}
}

// TestScenarios: every scenario says everything that a user needs.
func TestScenarios(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range Scenarios() {
		if seen[s.Name] {
			t.Errorf("two scenarios are called %s", s.Name)
		}
		seen[s.Name] = true
		for what, text := range map[string]string{
			"title": s.Title, "short text": s.Short, "does": s.Does, "proves": s.Proves, "does not prove": s.NotProved,
		} {
			if text == "" {
				t.Errorf("%s has no %s", s.Name, what)
			}
		}
		if len(s.Marks) == 0 || s.Hold < shortestHold || s.strike == nil || s.marks == nil {
			t.Errorf("%s is not complete", s.Name)
		}
		if len(s.premises) == 0 && !s.Observes {
			t.Errorf("%s has no premise about its fault", s.Name)
		}
		if found, ok := Find(s.Name); !ok || found.Name != s.Name {
			t.Errorf("Find(%q) = %q, %t", s.Name, found.Name, ok)
		}
	}
	if _, ok := Find("nonsense"); ok {
		t.Error("Find finds nonsense")
	}
}

// TestThresholdsAreAnnounced: every time limit that can fail a drill is in the scenario's description, and so in the reference.
func TestThresholdsAreAnnounced(t *testing.T) {
	for _, s := range Scenarios() {
		announced := strings.Join(s.Marks, "; ")
		for _, m := range s.marks(&measured{run: &run{scenario: s, rec: load.NewRecorder("", nil, 0, nil)}, h: &history.History{}}) {
			var limit float64
			var unit string
			if _, err := fmt.Sscanf(m.Bound, "<= %g %s", &limit, &unit); err != nil {
				continue // not a time limit
			}
			if !strings.Contains(announced, fmt.Sprintf(" %g %s", limit, unit)) {
				t.Errorf("%s checks %q against %s, and announces only %q", s.Name, m.Name, m.Bound, s.Marks)
			}
		}
	}
}
