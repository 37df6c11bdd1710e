package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

const drillTimeout = 15 * time.Minute // far more than a drill takes

// runner runs the detectors. A detector that also fails without the bug proves nothing, so the runner repeats a failed seed or drill
// on the unedited program. For tests and the lifecycle test, "make test-full" shows that they pass.
type runner struct {
	tree    planted.Tree
	dir     string // for temporary files
	reports string
	procs   int
	seeds   uint64 // a bug gets the same seeds however busy the machine is
	drawn   bool   // the drawn seeds replace the detectors
	rewrite bool   // the seed that finds a bug becomes its hint

	unedited      map[string]string // the binaries without a bug, by command
	passingDrills map[string]bool   // the drills that have passed on the unedited server
}

func newRunner(tree planted.Tree, dir string, o options) *runner {
	return &runner{
		tree: tree, dir: dir, reports: cmp.Or(o.reports, filepath.Join(dir, "reports")), procs: o.procs, seeds: o.seeds, drawn: o.drawn,
		rewrite: o.rewrite, unedited: map[string]string{}, passingDrills: map[string]bool{},
	}
}

func (r *runner) detectAll(ctx context.Context, bugs []planted.Bug) error {
	var failed []string
	for _, b := range bugs {
		start, detector := time.Now(), b.DetectedBy()
		if r.drawn {
			detector = b.Drawn.String()
		}
		evidence, err := r.detect(ctx, b)
		took := time.Since(start).Round(100 * time.Millisecond)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			fmt.Printf("%s: NOT FOUND by %s after %v: %v\n    %s: %s\n", b.Name, detector, took, err, b.Position, b.What)
			failed = append(failed, b.Name)
		default:
			fmt.Printf("%s: found by %s after %v: %s\n", b.Name, detector, took, evidence)
		}
	}
	return summarize(len(bugs), failed)
}

// detect runs the bug's detector. It returns how the detector failed, or an error if the bug was not found.
func (r *runner) detect(ctx context.Context, b planted.Bug) (evidence string, err error) {
	dir := filepath.Join(r.dir, "bug")
	defer os.RemoveAll(dir)
	if r.drawn {
		return r.detectInDrawnData(ctx, dir, b)
	}
	switch b.Detector {
	case planted.Sim:
		return r.detectInSimulator(ctx, dir, b)
	case planted.Drill:
		return r.detectInDrill(ctx, dir, b)
	case planted.Lifecycle:
		return r.detectInLifecycle(ctx, b)
	}
	evidence, err = r.tree.RunTest(ctx, dir, b.Args[0], b.Args[1], b.Edits)
	if evidence == "" && err == nil {
		err = errors.New("the test passes")
	}
	return evidence, err
}

func (r *runner) buildUnedited(command string) (binary string, err error) {
	if r.unedited[command] == "" {
		r.unedited[command], err = r.tree.Build(filepath.Join(r.dir, filepath.Base(command)), command, nil)
	}
	return r.unedited[command], err
}

func (r *runner) detectInSimulator(ctx context.Context, dir string, b planted.Bug) (string, error) {
	unedited, err := r.buildUnedited(planted.Simulator)
	if err != nil {
		return "", err
	}
	edited, err := r.tree.Build(dir, planted.Simulator, b.Edits)
	if err != nil {
		return "", err
	}
	search := seedSearch{edited: edited, unedited: unedited, likely: b.Seed(), last: r.seeds}
	found, err := search.run(ctx, r.procs)
	for _, f := range search.unrelated {
		fmt.Printf("%s: seed %d is ignored, because its failure is not caused by the bug: %s\n", b.Name, f.seed, f.text)
	}
	switch {
	case err != nil:
		return "", err
	case found == nil:
		return "", fmt.Errorf("none of %d seeds fails", r.seeds)
	case r.rewrite && found.seed != b.Seed():
		if err := r.tree.SetSeed(b, found.seed); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("seed %[1]d: %[2]s\n    repeat with: go run -C test ./faults/zoo -bug %[3]s -- -seed %[1]d -trace", found.seed, found.text, b.Name), nil
}

// runSimulator runs the simulator with a bug and the given arguments, on this process's terminal.
func (r *runner) runSimulator(ctx context.Context, bugs []planted.Bug, args []string) error {
	if len(bugs) != 1 || bugs[0].Detector != planted.Sim {
		return fmt.Errorf("the arguments %q are for the simulator, and require -bug to select one bug whose detector is sim", args)
	}
	binary, err := r.tree.Build(r.dir, planted.Simulator, bugs[0].Edits)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, binary, append([]string{"-planted=" + bugs[0].Name}, args...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the simulator %w: %w", errFailed, err)
	}
	return nil
}

func (r *runner) detectInDrill(ctx context.Context, dir string, b planted.Bug) (string, error) {
	server, err := r.tree.Build(dir, planted.Server, b.Edits)
	if err != nil {
		return "", err
	}
	result, err := r.runDrill(ctx, b, server, b.Name)
	if err != nil {
		return "", err
	}
	violation, err := b.Violation(result)
	if err != nil {
		return "", err
	}
	if err := r.checkDrillPasses(ctx, b); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d operations named: %s: %s", len(violation.Ops), violation.Promise, violation.Text), nil
}

// checkDrillPasses runs the bug's drill on the unedited server. A missed threshold is accepted, because the machine may be slow.
func (r *runner) checkDrillPasses(ctx context.Context, b planted.Bug) error {
	if r.passingDrills[b.DetectedBy()] {
		return nil
	}
	server, err := r.buildUnedited(planted.Server)
	if err != nil {
		return err
	}
	result, err := r.runDrill(ctx, b, server, "without-"+b.Name)
	if err != nil {
		return err
	}
	if verdict := result.Report.Verdict; verdict != report.Passed && verdict != report.Missed {
		return fmt.Errorf("the verdict without the bug is %q: %s", verdict, result.Report.Summary)
	}
	r.passingDrills[b.DetectedBy()] = true
	return nil
}

func (r *runner) runDrill(ctx context.Context, b planted.Bug, server, reportName string) (planted.DrillResult, error) {
	quorumctl, err := r.buildUnedited(planted.Quorumctl)
	if err != nil {
		return planted.DrillResult{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, drillTimeout)
	defer cancel()
	return b.RunDrill(ctx, quorumctl, server, filepath.Join(r.reports, reportName))
}

// lifecycleEvidence matches the line that TestPlantedBugIsFound logs when it has found the bug.
var lifecycleEvidence = regexp.MustCompile(`: found: (.*)`)

// detectInLifecycle delegates to a test, because the lifecycle harness needs a testing.T.
func (r *runner) detectInLifecycle(ctx context.Context, b planted.Bug) (string, error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-vet=off", "-timeout=20m", "-v", "-run=^TestPlantedBugIsFound$", ".", "-bug="+b.Name)
	cmd.Dir = r.tree.Path("test/e2e/lifecycle")
	out, err := cmd.CombinedOutput()
	evidence := lifecycleEvidence.FindSubmatch(out)
	if err != nil || evidence == nil {
		return "", errors.Join(err, errors.New(string(out)))
	}
	return string(evidence[1]), nil
}
