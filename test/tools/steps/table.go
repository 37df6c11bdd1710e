package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// printTable prints the latest result of each suite. It reports whether the checkout is clean, and all suites have passed at an accepted commit.
func printTable(out io.Writer, records recordDir, suites, accepted []string) (complete bool, err error) {
	head, err := currentCheckout()
	if err != nil {
		return false, err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\n=== Results for %v\nSUITE\tCOMMIT\tRESULT\tDURATION\tNOTES\n", head)
	var missing []string
	for _, suite := range suites {
		r, err := records.load(suite)
		if err != nil {
			return false, err
		}
		took := ""
		if r.Took > 0 {
			took = r.Took.Round(time.Second).String()
		}
		fmt.Fprintf(table, "%s\t%v\t%s\t%s\t%s\n", suite, r.checkout, r.Outcome, took, strings.Join(notes(r, head, accepted), "; "))
		if !r.passedAtOneOf(accepted) {
			missing = append(missing, suite)
		}
	}
	switch {
	case len(missing) > 0:
		fmt.Fprintf(table, "NOT PASSED: %d of %d suites: %s\n", len(missing), len(suites), strings.Join(missing, " "))
	case head.Dirty:
		fmt.Fprintln(table, "NOT PASSED: the checkout has uncommitted changes")
	default:
		complete = true
		fmt.Fprintf(table, "PASSED: %d of %[1]d suites\n", len(suites))
	}
	return complete, table.Flush()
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
