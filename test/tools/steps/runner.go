package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// runAll runs suites one at a time, because other work disturbs the tests with real processes, and continues after a failure. The background
// suites run beside the others. The result has the worst of the outcomes.
func runAll(ctx context.Context, out io.Writer, suites []suite, maySkip bool) (total result) {
	start, results := time.Now(), make([]result, len(suites))
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	var lanes sync.WaitGroup
	for _, background := range []bool{false, true} {
		lanes.Go(func() {
			for i, s := range suites {
				if (s.background && len(suites) > 1) == background && ctx.Err() == nil {
					if results[i] = s.run(out, background); results[i].outcome == suiteUnfinished {
						interrupt() // a suite can end before this process has handled the same signal
					}
				}
			}
		})
	}
	lanes.Wait()
	if ctx.Err() != nil {
		fmt.Fprintln(out, "NOT PASSED: interrupted")
		return result{outcome: suiteUnfinished}
	}

	fmt.Fprintln(out, "\n=== Summary")
	counts := map[outcome]int{}
	for _, r := range results {
		counts[r.outcome]++
		fmt.Fprint(out, r)
	}
	total = result{outcome: suitePassed, took: time.Since(start)}
	for _, worse := range []outcome{suitePartial, suiteSkipped, suiteFailed} {
		if counts[worse] > 0 {
			total.outcome = worse
		}
	}
	if !total.passes(maySkip) {
		fmt.Fprint(out, "NOT ")
	}
	fmt.Fprintf(out, "PASSED: of %d suites, %d failed, %d were skipped and %d ran in part, in %v\n",
		len(suites), counts[suiteFailed], counts[suiteSkipped], counts[suitePartial], total.took.Round(time.Second))
	return total
}

func (r result) passes(maySkip bool) bool {
	return r.outcome == suitePassed || r.outcome == suitePartial || r.outcome == suiteSkipped && maySkip
}

// overBudget describes a run that took longer than the suite's minutes, and returns "" for any other run.
func (s suite) overBudget(took time.Duration) string {
	if s.minutes == 0 || took <= time.Duration(s.minutes)*time.Minute {
		return ""
	}
	return fmt.Sprintf("over its budget of %d minutes", s.minutes)
}
