package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// runAll runs suites one at a time, because other work disturbs the tests with real processes, and continues after a failure. In a gate, the
// background suites run beside the others, and a skipped suite is no failure.
func runAll(ctx context.Context, out io.Writer, suites []suite, o options, isGate bool) (passed bool) {
	start, results := time.Now(), make([]result, len(suites))
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	var lanes sync.WaitGroup
	for _, background := range []bool{false, true} {
		lanes.Go(func() {
			for i, s := range suites {
				if (s.background && isGate) == background && ctx.Err() == nil {
					if results[i] = s.run(out, o, background); results[i].outcome == suiteUnfinished {
						interrupt() // a suite can end before this process has handled the same signal
					}
				}
			}
		})
	}
	lanes.Wait()
	if ctx.Err() != nil {
		fmt.Fprintln(out, "NOT PASSED: interrupted")
		return false
	}

	fmt.Fprintln(out, "\n=== Summary")
	took, counts := time.Since(start).Round(time.Second), map[outcome]int{}
	for _, r := range results {
		counts[r.outcome]++
		fmt.Fprint(out, r)
	}
	if isGate && took > time.Hour {
		fmt.Fprintln(out, "Warning: the budget of CI is an hour. Unless the machine was busy, make the longest suite faster.")
	}
	if passed = counts[suiteFailed] == 0 && (isGate || counts[suiteSkipped] == 0); !passed {
		fmt.Fprint(out, "NOT ")
	}
	fmt.Fprintf(out, "PASSED: of %d suites, %d failed, %d were skipped and %d ran in part, in %v\n",
		len(suites), counts[suiteFailed], counts[suiteSkipped], counts[suitePartial], took)
	return passed
}
