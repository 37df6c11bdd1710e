package drills

import (
	"fmt"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

func TestOnlySpeedIsExcused(t *testing.T) {
	slow := report.Mark{Value: "2.50 s", Bound: "<= 2.00 s"}
	for _, tc := range []struct {
		name   string
		marks  []report.Mark
		limits bool
		want   bool
	}{
		{"slow", []report.Mark{slow, {Value: "0", Bound: "0", Kept: true}}, false, true},
		{"slow, with limits enforced", []report.Mark{slow}, true, false},
		{"never recovered", []report.Mark{{Value: "never", Bound: "<= 2.00 s"}}, false, false},
		{"slow, and a count is too high", []report.Mark{slow, {Value: "1", Bound: "0"}}, false, false},
		{"a count is too low", []report.Mark{{Value: "0", Bound: ">= 1"}}, false, false},
		{"an election", []report.Mark{{Name: "elections", Value: "1", Bound: "0"}}, false, true},
		{"an election, with limits enforced", []report.Mark{{Name: "elections", Value: "1", Bound: "0"}}, true, false},
		{"less throughput", []report.Mark{{Name: "throughput of the others (round 2)", Value: "80 %", Bound: ">= 90 %"}}, false, true},
		{"a lost lease", []report.Mark{{Name: "leases lost", Value: "1", Bound: "0"}}, false, false},
		{"no threshold explains the verdict", nil, false, false},
	} {
		testkit.SetFlag(t, timelimit.Flag, fmt.Sprint(tc.limits))
		if got := Acceptable(&report.Report{Verdict: report.Missed, Marks: tc.marks}); got != tc.want {
			t.Errorf("%s: acceptable = %t, want %t", tc.name, got, tc.want)
		}
	}
}
