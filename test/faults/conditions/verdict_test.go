package conditions

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

var errNotRun = errors.New("not run, because the cluster has not recovered from an earlier step")

// result is the outcome of one step on one system.
type result struct {
	step    string
	err     error
	elapsed time.Duration
	retries int64
	note    string
	logs    string // the end of the server logs, after an error
}

func (r result) String() string {
	if errors.Is(r.err, errNotRun) {
		return "not run"
	}
	text := fmt.Sprintf("%.1f s", r.elapsed.Seconds())
	if r.retries > 0 {
		text += fmt.Sprintf(", %d retries", r.retries)
	}
	if r.note != "" {
		text += ", " + r.note
	}
	if r.err != nil {
		text = "FAILED after " + text
	}
	return text
}

func table(etcd, quorumkv []result) string {
	var text, failures strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "step\tetcd\tQuorumKV")
	for i, theirs := range etcd {
		ours := quorumkv[i]
		fmt.Fprintf(w, "%s\t%v\t%v\n", theirs.step, theirs, ours)
		if theirs.err != nil && !errors.Is(theirs.err, errNotRun) {
			fmt.Fprintf(&failures, "%s on etcd: %v\n", theirs.step, theirs.err)
		}
		if theirs.err != nil && ours.err != nil && !errors.Is(ours.err, errNotRun) {
			fmt.Fprintf(&failures, "%s on QuorumKV: %v\n", ours.step, ours.err)
		}
	}
	w.Flush()
	return text.String() + failures.String()
}

// compare reports the steps that only etcd has completed. It also reports a run in which etcd has completed too little to compare.
func compare(etcd, quorumkv []result) (problems []string) {
	completed := 0
	for i, theirs := range etcd {
		if theirs.err != nil {
			continue
		}
		completed++
		if ours := quorumkv[i]; ours.err != nil {
			problems = append(problems, fmt.Sprintf("etcd completed the step %q, and QuorumKV did not: %v%s", ours.step, ours.err, ours.logs))
			if errors.Is(ours.err, errNotRun) {
				return problems
			}
		}
	}
	if completed < len(etcd)/2 {
		problems = append(problems, fmt.Sprintf("etcd completed only %d of %d steps, so the workload is too heavy for a comparison",
			completed, len(etcd)))
	}
	return problems
}

func TestCompare(t *testing.T) {
	// One letter for each step: completed, failed or not run.
	results := func(letters string) (all []result) {
		for _, letter := range letters {
			all = append(all, result{err: map[rune]error{'f': errors.New("failed"), 'n': errNotRun}[letter]})
		}
		return all
	}
	for _, tc := range []struct {
		etcd, quorumkv string
		problems       int
	}{
		{"cccc", "cccc", 0},
		{"cfcc", "cfcc", 0},
		{"ccfn", "cccf", 0},
		{"cccc", "cfcf", 2},
		{"cfcc", "cfnn", 1},
		{"cfnn", "cccc", 1},
	} {
		if got := compare(results(tc.etcd), results(tc.quorumkv)); len(got) != tc.problems {
			t.Errorf("etcd %s, QuorumKV %s: got %q, want %d problems", tc.etcd, tc.quorumkv, got, tc.problems)
		}
	}
}
