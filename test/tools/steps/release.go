package main

import (
	"context"
	"fmt"
	"io"
)

// releaseRunner runs the suites of the release gate one at a time, and records each result, so that a later run can resume.
type releaseRunner struct {
	out      io.Writer
	records  recordDir
	accepted []string // the commits whose results count
	options  options
}

// resume runs the suites that have no accepted pass. It continues after a failure, and stops after an interruption.
func (r releaseRunner) resume(ctx context.Context, suites []suite) error {
	for i, s := range suites {
		latest, err := r.records.load(s.name)
		if err != nil {
			return err
		}
		if latest.passedAtOneOf(r.accepted) {
			continue
		}
		if ctx.Err() != nil {
			break
		}
		fmt.Fprintf(r.out, "\n=== [%d/%d] %s: %s\n", i+1, len(suites), s.name, s.what)
		if finished, err := r.record(ctx, s); err != nil || !finished {
			return err
		}
	}
	return nil
}

// repeat runs some of the suites, even if they have passed. It first discards their results, so that resume completes an interrupted repeat.
func (r releaseRunner) repeat(ctx context.Context, chosen []suite) error {
	for _, s := range chosen {
		if err := r.records.save(s.name, record{Outcome: suiteNotRun}); err != nil {
			return err
		}
	}
	return r.resume(ctx, chosen)
}

// record runs a suite, and saves its result and its output.
func (r releaseRunner) record(ctx context.Context, s suite) (finished bool, err error) {
	before, err := currentCheckout()
	if err != nil {
		return false, err
	}
	if before.Dirty {
		fmt.Fprintln(r.out, "Warning: the checkout has uncommitted changes, so this result will not be accepted.")
	}
	run := record{checkout: before, Outcome: suiteUnfinished, Options: r.options.String()}
	if err := r.records.save(s.name, run); err != nil {
		return false, err
	}
	log, err := r.records.createLog(s.name)
	if err != nil {
		return false, err
	}
	defer log.Close()
	step := runSuite(io.MultiWriter(r.out, log), s, r.options, false)
	if ctx.Err() != nil || step.signaled() {
		return false, nil
	}
	after, err := currentCheckout()
	if err != nil {
		return false, err
	}
	run.Outcome, run.Took, run.Dirty = step.outcome(), step.took, before.Dirty || after != before
	fmt.Fprintf(r.out, "=== %s: %s; the output is in %s\n", s.name, run.Outcome, log.Name())
	for _, line := range step.notable {
		fmt.Fprintln(r.out, "   ", line)
	}
	return true, r.records.save(s.name, run)
}
