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

// runRelease runs the suites that have no accepted pass, one at a time, and prints all results. It continues after a failure, and stops
// after an interruption. The option SUITES first discards those suites' results, so that a later run completes an interrupted repeat.
func runRelease(ctx context.Context, out io.Writer, o options, onlyPrint bool) (passed bool, err error) {
	since, repeat := os.Getenv("SINCE"), os.Getenv("SUITES")
	o = slices.DeleteFunc(o, func(name string) bool { return name == "SINCE" || name == "SUITES" })
	accepted, err := commitsSince(cmp.Or(since, "HEAD"))
	if err != nil {
		return false, fmt.Errorf("SINCE: %w", err)
	}
	suites, err := selectSuites(cmp.Or(repeat, "release"), o)
	if onlyPrint {
		suites = nil
	}
	for i := 0; i < len(suites) && repeat != "" && err == nil; i++ {
		err = saveRecord(suites[i].name, record{Outcome: suiteNotRun})
	}
	for i, finished := 0, true; i < len(suites) && finished && err == nil && ctx.Err() == nil; i++ {
		finished, err = runAndRecord(ctx, out, suites[i], o, accepted)
	}
	if err != nil {
		return false, err
	}
	return printResults(out, accepted)
}

// runAndRecord runs a suite unless it has passed at an accepted commit, and saves its result and its output.
func runAndRecord(ctx context.Context, out io.Writer, s suite, o options, accepted []string) (finished bool, err error) {
	if latest, err := loadRecord(s.name); err != nil || latest.passedAtOneOf(accepted) {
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
	if err := saveRecord(s.name, run); err != nil {
		return false, err
	}
	log, err := os.Create(filepath.Join(recordDir, s.name+time.Now().Format("-20060102-150405.000")+".log"))
	if err != nil {
		return false, err
	}
	defer log.Close()
	r := s.run(io.MultiWriter(out, log), o, false)
	after, err := currentCheckout()
	if ctx.Err() != nil || r.outcome == suiteUnfinished {
		return false, nil
	}
	run.Outcome, run.Took, run.Dirty = r.outcome, r.took, before.Dirty || after != before
	fmt.Fprintf(out, "%vThe output is in %s\n", r, log.Name())
	return true, cmp.Or(err, saveRecord(s.name, run))
}

// printResults prints the latest result of each suite. It reports whether the checkout is clean, and all suites have passed at an accepted commit.
func printResults(out io.Writer, accepted []string) (complete bool, err error) {
	head, err := currentCheckout()
	if err != nil {
		return false, err
	}
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(rows, "\n=== Results for %v\nSUITE\tCOMMIT\tRESULT\tDURATION\tNOTES\n", head)
	var unproven []string
	for _, s := range table {
		r, err := loadRecord(s.name)
		if err != nil {
			return false, err
		}
		took := ""
		if r.Took > 0 {
			took = r.Took.Round(time.Second).String()
		}
		fmt.Fprintf(rows, "%s\t%v\t%s\t%s\t%s\n", s.name, r.checkout, r.Outcome, took, strings.Join(notes(r, head, accepted), "; "))
		if !r.passedAtOneOf(accepted) {
			unproven = append(unproven, s.name)
		}
	}
	switch {
	case len(unproven) > 0:
		fmt.Fprintf(rows, "NOT PASSED: %d of %d suites: %s\n", len(unproven), len(table), strings.Join(unproven, " "))
	case head.Dirty:
		fmt.Fprintln(rows, "NOT PASSED: the checkout has uncommitted changes")
	default:
		complete = true
		fmt.Fprintf(rows, "PASSED: %d of %[1]d suites\n", len(table))
	}
	return complete, rows.Flush()
}

// notes lists what makes a result weaker evidence for the current checkout.
func notes(r record, head checkout, accepted []string) (list []string) {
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
	return list
}
