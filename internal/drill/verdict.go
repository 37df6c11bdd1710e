package drill

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// verdict derives the verdict and its summary from the results in a report. A drill passes only if every result is known.
func verdict(r *report.Report, interrupted bool) (report.Verdict, string) {
	operations := display.Several(r.Counts.Operations, "operation", "operations")
	missed := slices.DeleteFunc(slices.Clone(r.Marks), func(m report.Mark) bool { return m.Kept })
	unproven, unchecked := r.Unproven(), r.Unchecked()
	unknownLoss := ""
	if r.Figures.NotChecked {
		unknownLoss = " It is unknown whether writes were lost."
	}
	switch {
	case len(r.Violations) > 0:
		return report.Violated, r.Violations[0].Plain
	case interrupted:
		return report.Interrupted, fmt.Sprintf("The drill was interrupted. No guarantee was violated in the %s recorded.", operations)
	case r.Aborted != "":
		return report.Missed, fmt.Sprintf("The drill was aborted, because %s.", r.Aborted)
	case len(r.Premises) == 0 || len(r.Checks) == 0:
		return report.Missed, "The drill has collected no evidence."
	case unproven != nil:
		return report.Missed, unproven.Evidence + unknownLoss + " " + unproven.Advice
	case unchecked != nil:
		return report.Missed, fmt.Sprintf("The guarantee %q could not be checked: %s.%s Repeat the drill.", unchecked.Promise,
			strings.TrimPrefix(unchecked.Looked, "nothing: "), unknownLoss)
	case len(missed) > 0:
		return report.Missed, fmt.Sprintf("Nothing was lost, but a threshold was missed. %s: %s (threshold: %s).",
			missed[0].Name, missed[0].Value, missed[0].Bound)
	case r.Observed && len(r.Rounds) == 0:
		return report.Passed, fmt.Sprintf("No failure was tested: the drill saw no disturbance in %s.", operations)
	}
	return report.Passed, fmt.Sprintf("%s in %s: nothing was lost, no response was wrong, and all thresholds were met.", operations,
		r.RoundCount())
}
