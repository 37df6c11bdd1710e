package planted

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// drillMembers is the size of the smallest cluster that tolerates a failure. A bug can override it with --local.
const drillMembers = "3"

// DrillResult is the outcome of a drill.
type DrillResult struct {
	ExitCode int
	Report   *report.Report
}

// RunDrill runs the bug's drill with quorumctl, on a local cluster of the given server binary. The report goes to dir, which must be new
// or empty.
func (b Bug) RunDrill(ctx context.Context, quorumctl, server, dir string) (DrillResult, error) {
	args := slices.Concat([]string{"drill", b.Args[0], "--local", drillMembers, "--server", server, "--report", dir}, b.Args[1:])
	cmd := exec.CommandContext(ctx, quorumctl, args...)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return DrillResult{}, fmt.Errorf("run quorumctl: %w", err)
	}
	r := DrillResult{ExitCode: cmd.ProcessState.ExitCode(), Report: new(report.Report)}
	text, err := os.ReadFile(filepath.Join(dir, report.DataName))
	if err == nil {
		err = json.Unmarshal(text, r.Report)
	}
	if err != nil {
		return r, fmt.Errorf("%s: exit code %d, no report (%w):\n%s", b.DetectedBy(), r.ExitCode, err, out)
	}
	return r, nil
}

// Violation returns the violation with which a drill has found the bug, or an error that says what the result lacks.
func (b Bug) Violation(r DrillResult) (history.Violation, error) {
	switch {
	case r.Report.Verdict != report.Violated:
		return history.Violation{}, fmt.Errorf("the verdict is %q: %s", r.Report.Verdict, r.Report.Summary)
	case r.ExitCode != 1:
		return history.Violation{}, fmt.Errorf("the exit code is %d, want 1", r.ExitCode)
	}
	var violated []string
	for _, v := range r.Report.Violations {
		if slices.Contains(b.Violates, v.Promise) && (len(v.Ops) > 0 || b.NoOperations) {
			return v, nil
		}
		violated = append(violated, v.Promise)
	}
	if slices.ContainsFunc(violated, func(name string) bool { return slices.Contains(b.Violates, name) }) {
		return history.Violation{}, fmt.Errorf("no operation is named in the violations of %q", b.Violates)
	}
	return history.Violation{}, fmt.Errorf("the drill reports violations of %q, want one of %q", slices.Compact(violated), b.Violates)
}
