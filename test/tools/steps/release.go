package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// runRelease runs the suites of the release gate that have no accepted pass, one at a time, and prints all results. It continues after a
// failure, and stops after an interruption. The option SUITES first discards those suites' results, so that a later run completes an
// interrupted repeat.
func runRelease(ctx context.Context, out io.Writer, o options, onlyPrint bool) (passed bool, err error) {
	os.Unsetenv("QUORUMKV_SEED_BASE") // a gate must not pass or fail by luck
	since, repeat := os.Getenv("SINCE"), strings.Fields(os.Getenv("SUITES"))
	o = slices.DeleteFunc(o, func(option string) bool {
		return strings.HasPrefix(option, "SINCE=") || strings.HasPrefix(option, "SUITES=")
	})
	accepted, err := commitsSince(cmp.Or(since, "HEAD"))
	if err != nil {
		return false, fmt.Errorf("SINCE: %w", err)
	}
	gate, err := find("release")
	if err != nil {
		return false, err
	}
	if onlyPrint {
		return printResults(out, gate.parts, accepted)
	}
	names := repeat
	if len(repeat) == 0 {
		names = gate.parts
	}
	if _, err := expand(names, o); err != nil {
		return false, err
	}
	if i := slices.IndexFunc(repeat, func(name string) bool { return !slices.Contains(gate.parts, name) }); i >= 0 {
		return false, fmt.Errorf("SUITES: %s is not one of the release gate's suites: %s", repeat[i], strings.Join(gate.parts, " "))
	}
	for _, name := range repeat {
		if err := saveRecord(name, record{Outcome: suiteNotRun}); err != nil {
			return false, err
		}
	}
	for i, finished := 0, true; i < len(names) && finished && ctx.Err() == nil; i++ {
		if finished, err = runAndRecord(ctx, out, names[i], o, accepted); err != nil {
			return false, err
		}
	}
	return printResults(out, gate.parts, accepted)
}

// runAndRecord runs a suite unless it has passed at an accepted commit, and saves its result and its output.
func runAndRecord(ctx context.Context, out io.Writer, name string, o options, accepted []string) (finished bool, err error) {
	if latest, err := loadRecord(name); err != nil || latest.passedAtOneOf(accepted) {
		return true, err
	}
	before, err := currentCheckout()
	if err != nil {
		return false, err
	}
	if before.Dirty {
		fmt.Fprintln(out, "Warning: the checkout has uncommitted changes, so this result will not be accepted.")
	}
	run := record{checkout: before, Outcome: suiteUnfinished, Options: o.String()}
	if err := saveRecord(name, run); err != nil {
		return false, err
	}
	log, err := os.Create(filepath.Join(recordDir, name+time.Now().Format("-20060102-150405.000")+".log"))
	if err != nil {
		return false, err
	}
	defer log.Close()
	parts, _ := expand([]string{name}, o) // runRelease has checked the options
	r := runAll(ctx, io.MultiWriter(out, log), parts, false)
	after, err := currentCheckout()
	if ctx.Err() != nil || r.outcome == suiteUnfinished {
		return false, nil
	}
	run.Outcome, run.Took, run.Dirty = r.outcome, r.took, before.Dirty || after != before
	fmt.Fprintf(out, "The output of %s is in %s\n", name, log.Name())
	return true, cmp.Or(err, saveRecord(name, run))
}

// printResults prints the latest result of each suite. It reports whether the checkout is clean, and all suites have passed at an accepted commit.
func printResults(out io.Writer, names, accepted []string) (complete bool, err error) {
	head, err := currentCheckout()
	if err != nil {
		return false, err
	}
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(rows, "\n=== Results for %v\nSUITE\tCOMMIT\tRESULT\tDURATION\tNOTES\n", head)
	var unproven []string
	var total time.Duration
	for _, name := range names {
		s, unknown := find(name)
		r, err := loadRecord(name)
		if err := cmp.Or(unknown, err); err != nil {
			return false, err
		}
		total += r.Took
		took := ""
		if r.Took > 0 {
			took = r.Took.Round(time.Second).String()
		}
		fmt.Fprintf(rows, "%s\t%v\t%s\t%s\t%s\n", s.name, r.checkout, r.Outcome, took, strings.Join(notes(s, r, head, accepted), "; "))
		if !r.passedAtOneOf(accepted) {
			unproven = append(unproven, s.name)
		}
	}
	fmt.Fprintf(rows, "total\t\t\t%v\t\n", total.Round(time.Second))
	switch {
	case len(unproven) > 0:
		fmt.Fprintf(rows, "NOT PASSED: %d of %d suites: %s\n", len(unproven), len(names), strings.Join(unproven, " "))
	case head.Dirty:
		fmt.Fprintln(rows, "NOT PASSED: the checkout has uncommitted changes")
	default:
		complete = true
		fmt.Fprintf(rows, "PASSED: %d of %[1]d suites\n", len(names))
	}
	return complete, rows.Flush()
}

// notes lists what makes a result weaker evidence for the current checkout, or needs attention.
func notes(s suite, r record, head checkout, accepted []string) (list []string) {
	switch {
	case r.Outcome == suiteNotRun:
	case r.Dirty:
		list = append(list, "not accepted: the files differed from the commit")
	case !slices.Contains(accepted, r.Commit):
		list = append(list, "not accepted: another commit")
	case r.Commit != head.Commit:
		list = append(list, "another commit")
	}
	if r.Outcome != suiteFailed && slices.Contains(r.FailedAt, r.Commit) {
		list = append(list, "failed before at this commit")
	}
	if r.Options != "" {
		list = append(list, "with "+r.Options)
	}
	if over := s.overBudget(r.Took); over != "" {
		list = append(list, over)
	}
	return list
}
