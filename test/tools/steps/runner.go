package main

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// runner runs suites, continues after a failure, and ends with a summary.
type runner struct {
	out     io.Writer
	options options
	maySkip bool          // a skipped suite is no failure
	budget  time.Duration // the summary warns about a longer run
}

// run reports whether the suites passed. They run one at a time, because other work disturbs the tests with real processes. Only the
// background suites run beside the others, one at a time and at the lowest priority.
func (r runner) run(suites []suite) bool {
	start := time.Now()
	results := make([]result, len(suites))
	hasForeground := slices.ContainsFunc(suites, func(s suite) bool { return !s.background })
	lane := func(background bool) {
		for i, s := range suites {
			if (s.background && hasForeground) == background {
				fmt.Fprintf(r.out, "\n=== [%d/%d] %s: %s\n", i+1, len(suites), s.name, s.what)
				results[i] = runSuite(r.out, s, r.options, background)
			}
		}
	}
	var lanes sync.WaitGroup
	lanes.Go(func() { lane(true) })
	lane(false)
	lanes.Wait()
	return r.summarize(results, time.Since(start).Round(time.Second))
}

func (r runner) summarize(results []result, took time.Duration) (passed bool) {
	fmt.Fprintln(r.out, "\n=== Summary")
	counts := map[outcome]int{}
	for _, s := range results {
		counts[s.outcome()]++
		fmt.Fprintf(r.out, "%-7s  %-18s %7v  (CPU %v)%s\n", s.outcome(), s.suite, s.took.Round(time.Second), s.cpu.Round(time.Second), s.remark)
		for _, line := range s.notable {
			fmt.Fprintln(r.out, "          ", line)
		}
	}
	if r.budget > 0 && took > r.budget {
		fmt.Fprintf(r.out, "Warning: the budget is %v. Unless the machine was busy, make the longest suite faster.\n", r.budget)
	}
	passed = counts[suiteFailed] == 0 && (r.maySkip || counts[suiteSkipped] == 0)
	verdict := "PASSED"
	if !passed {
		verdict = "NOT PASSED"
	}
	fmt.Fprintf(r.out, "%s: %d passed, %d failed, %d skipped, in %v\n", verdict, counts[suitePassed], counts[suiteFailed], counts[suiteSkipped], took)
	return passed
}
