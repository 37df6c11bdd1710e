package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// printResults prints the latest result of each suite. It reports whether the checkout is clean, and all suites have passed at an accepted commit.
func printResults(out io.Writer, records recordDir, suites []suite, accepted []string) (complete bool, err error) {
	head, err := currentCheckout()
	if err != nil {
		return false, err
	}
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(rows, "\n=== Results for %v\nSUITE\tCOMMIT\tRESULT\tDURATION\tNOTES\n", head)
	var unproven []string
	for _, s := range suites {
		r, err := records.load(s.name)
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
		fmt.Fprintf(rows, "NOT PASSED: %d of %d suites: %s\n", len(unproven), len(suites), strings.Join(unproven, " "))
	case head.Dirty:
		fmt.Fprintln(rows, "NOT PASSED: the checkout has uncommitted changes")
	default:
		complete = true
		fmt.Fprintf(rows, "PASSED: %d of %[1]d suites\n", len(suites))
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
