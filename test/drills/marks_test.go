package drills

import (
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

// onlySlow reports whether the drill missed thresholds, and each of them is a duration that was measured but too long. The value
// "never" is not a matter of speed.
func onlySlow(r *report.Report) bool {
	missed := 0
	for _, m := range r.Marks {
		if m.Kept {
			continue
		}
		if _, err := time.ParseDuration(strings.ReplaceAll(m.Value, " ", "")); err != nil || !strings.HasPrefix(m.Bound, "<= ") {
			return false
		}
		missed++
	}
	return r.Verdict == report.Missed && len(r.Violations) == 0 && missed > 0
}

func TestOnlyDurationsAreExcused(t *testing.T) {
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
		{"no threshold explains the verdict", nil, "", false},
	} {
		t.Setenv(timelimit.Env, tc.env)
		if got := acceptable(&report.Report{Verdict: report.Missed, Marks: tc.marks}); got != tc.want {
			t.Errorf("%s: acceptable = %t, want %t", tc.name, got, tc.want)
		}
	}
}
