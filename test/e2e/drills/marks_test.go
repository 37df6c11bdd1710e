package drills

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// acceptable reports whether a drill passed, or was only too slow while time limits are not enforced.
func acceptable(r *report.Report) bool {
	return r.Verdict == report.Passed || !timelimit.Enforced() && onlySlow(r)
}

// loadDependent are the thresholds, other than durations, that a sound cluster misses if the machine is busy: a member without CPU time
// loses its leadership, and writes less.
var loadDependent = []string{"elections", "changes of the leader", "throughput of the others"}

// isAboutSpeed reports whether other work on the machine can explain a missed threshold. The value "never" is not a matter of speed.
func isAboutSpeed(m report.Mark) bool {
	if name, _, _ := strings.Cut(m.Name, " (round "); slices.Contains(loadDependent, name) {
		return true
	}
	_, err := time.ParseDuration(strings.ReplaceAll(m.Value, " ", ""))
	return err == nil && strings.HasPrefix(m.Bound, "<= ")
}

// onlySlow reports whether the drill missed thresholds, and each of them is about speed.
func onlySlow(r *report.Report) bool {
	if r.Unproven() != nil || r.Unchecked() != nil {
		return false
	}
	missed := 0
	for _, m := range r.Marks {
		if m.Kept {
			continue
		}
		if !isAboutSpeed(m) {
			return false
		}
		missed++
	}
	return r.Verdict == report.Missed && len(r.Violations) == 0 && missed > 0
}

func TestOnlySpeedIsExcused(t *testing.T) {
	slow := report.Mark{Value: "2.50 s", Bound: "<= 2.00 s"}
	for _, tc := range []struct {
		name  string
		marks []report.Mark
		env   string
		want  bool
	}{
		{"slow", []report.Mark{slow, {Value: "0", Bound: "0", Kept: true}}, "", true},
		{"slow, with limits enforced", []report.Mark{slow}, "1", false},
		{"never recovered", []report.Mark{{Value: "never", Bound: "<= 2.00 s"}}, "", false},
		{"slow, and a count is too high", []report.Mark{slow, {Value: "1", Bound: "0"}}, "", false},
		{"a count is too low", []report.Mark{{Value: "0", Bound: ">= 1"}}, "", false},
		{"an election", []report.Mark{{Name: "elections", Value: "1", Bound: "0"}}, "", true},
		{"an election, with limits enforced", []report.Mark{{Name: "elections", Value: "1", Bound: "0"}}, "1", false},
		{"less throughput", []report.Mark{{Name: "throughput of the others (round 2)", Value: "80 %", Bound: ">= 90 %"}}, "", true},
		{"a lost lease", []report.Mark{{Name: "leases lost", Value: "1", Bound: "0"}}, "", false},
		{"no threshold explains the verdict", nil, "", false},
	} {
		t.Setenv(timelimit.Env, tc.env)
		if got := acceptable(&report.Report{Verdict: report.Missed, Marks: tc.marks}); got != tc.want {
			t.Errorf("%s: acceptable = %t, want %t", tc.name, got, tc.want)
		}
	}
}
