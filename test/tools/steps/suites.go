package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// suiteRunner runs the long suites of a release, and records each result, so that a later run can resume.
type suiteRunner struct {
	out      io.Writer
	make     []string // the command to which a suite is appended
	records  recordDir
	accepted []string // the commits whose results count
	options  string
}

// resume runs the suites that have no accepted pass. It continues after a failure, and stops after an interruption.
func (r suiteRunner) resume(ctx context.Context, suites []string) error {
	for i, suite := range suites {
		latest, err := r.records.load(suite)
		if err != nil {
			return err
		}
		if latest.passedAtOneOf(r.accepted) {
			continue
		}
		if ctx.Err() != nil {
			break
		}
		fmt.Fprintf(r.out, "\n=== [%d/%d] make %s\n", i+1, len(suites), suite)
		if finished, err := r.runSuite(ctx, suite); err != nil || !finished {
			return err
		}
	}
	return nil
}

// repeat runs some of the suites, even if they have passed. It first discards their results, so that resume completes an interrupted repeat.
func (r suiteRunner) repeat(ctx context.Context, chosen, suites []string) error {
	for _, suite := range chosen {
		if !slices.Contains(suites, suite) {
			return fmt.Errorf("unknown suite %q; the suites are: %s", suite, strings.Join(suites, " "))
		}
	}
	for _, suite := range chosen {
		if err := r.records.save(suite, record{Outcome: suiteNotRun}); err != nil {
			return err
		}
	}
	return r.resume(ctx, chosen)
}

func (r suiteRunner) runSuite(ctx context.Context, suite string) (finished bool, err error) {
	before, err := currentCheckout()
	if err != nil {
		return false, err
	}
	if before.Dirty {
		fmt.Fprintln(r.out, "Warning: the checkout has uncommitted changes, so this result will not be accepted.")
	}
	run := record{checkout: before, Outcome: suiteUnfinished, Options: r.options}
	if err := r.records.save(suite, run); err != nil {
		return false, err
	}
	log, err := r.records.createLog(suite)
	if err != nil {
		return false, err
	}
	defer log.Close()
	command := slices.Concat([]string{"env", "QUORUMKV_NO_SKIP=1"}, r.make, []string{suite})
	step := runStep(io.MultiWriter(r.out, log), suite, command, 5*time.Minute)
	switch {
	case ctx.Err() != nil || step.signaled():
		return false, nil
	case step.skipped:
		run.Outcome = suiteSkipped
	case step.err != nil:
		run.Outcome = suiteFailed
	default:
		run.Outcome = suitePassed
	}
	after, err := currentCheckout()
	if err != nil {
		return false, err
	}
	run.Took, run.Dirty = step.took, before.Dirty || after != before
	fmt.Fprintf(r.out, "=== make %s: %s; the output is in %s\n", suite, run.Outcome, log.Name())
	return true, r.records.save(suite, run)
}
