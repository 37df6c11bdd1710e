package drills

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// Acceptable reports whether a drill passed, or was only too slow while time limits are not enforced.
func Acceptable(r *report.Report) bool {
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
