package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// runner runs suites, continues after a failure, and ends with a summary.
type runner struct {
	out     io.Writer
	options options
	isGate  bool          // a skipped suite is no failure, and the background suites run beside the others
	budget  time.Duration // the summary warns about a longer run
}

// run reports whether the suites passed. They run one at a time, because other work disturbs the tests with real processes. Only a gate's
// background suites run beside the others, one at a time and at the lowest priority. No suite starts after ctx has ended.
func (r runner) run(ctx context.Context, suites []suite) bool {
	start := time.Now()
	results := make([]result, len(suites))
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	lane := func(background bool) {
		for i, s := range suites {
			if (s.background && r.isGate) == background && ctx.Err() == nil {
				if !background {
					fmt.Fprintf(r.out, "\n=== [%d/%d] %s: %s\n", i+1, len(suites), s.name, s.what)
				}
				results[i] = runSuite(r.out, s, r.options, background)
				if results[i].signaled() { // the suite can end before this process has handled the same signal
					interrupt()
				}
			}
		}
	}
	var lanes sync.WaitGroup
	lanes.Go(func() { lane(true) })
	lane(false)
	lanes.Wait()
	if ctx.Err() != nil {
		fmt.Fprintln(r.out, "NOT PASSED: interrupted")
		return false
	}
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
	passed = counts[suiteFailed] == 0 && (r.isGate || counts[suiteSkipped] == 0)
	verdict := "PASSED"
	if !passed {
		verdict = "NOT PASSED"
	}
	fmt.Fprintf(r.out, "%s: %d passed, %d failed, %d skipped, %d partial, in %v\n",
		verdict, counts[suitePassed], counts[suiteFailed], counts[suiteSkipped], counts[suitePartial], took)
	return passed
}
