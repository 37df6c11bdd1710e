// Command sim runs QuorumKV's simulator: a whole cluster, its network and its disks, from one seed.
//
//	go run -C test/tools ./sim/cmd/sim -seed 42           one seed
//	go run -C test/tools ./sim/cmd/sim -seed 42 -trace    the same, told message by message
//	go run -C test/tools ./sim/cmd/sim -seeds 1..1000     many, on all cores; with -quiet only failures and totals
//	go run -C test/tools ./sim/cmd/sim -for 30m           seeds from the first of -seeds on, for a given time
//	go run -C test ./faults/zoo -bug NAME -- -seeds 1..100    with a planted bug
//
// The last line for a seed is "seed N: ok, trace hash H" or "seed N: VIOLATION ...", and then the exit code is 1. Seeds
// that are multiples of 100 run twice and must give the same trace.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/quorumkv/quorumkv/test/tools/sim"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// options are the command line.
type options struct {
	seeds    seedRange
	corpus   bool
	quiet    bool
	counts   bool
	trace    bool
	coverage bool
	floor    bool
	shorten  bool
	horizon  time.Duration
	duration time.Duration
	procs    int
	worker   bool
	planted  string
}

// repeat is the command that plays a seed again, with the bug that this program has in it.
func (o options) repeat(seed uint64, horizon time.Duration) string {
	command := "go run -C test/tools ./sim/cmd/sim"
	if o.planted != "" {
		command = "go run -C test ./faults/zoo -bug " + o.planted + " --"
	}
	return fmt.Sprintf("%s -seed %d -horizon %v -trace", command, seed, horizon)
}

// repetition says how to see a failure again in a shorter run, and how that one ends if it fails in another way.
func (o options) repetition(failed, short sim.Result) string {
	within := short.Options.Faulty
	text := fmt.Sprintf("seed %d fails within %v: repeat with: %s", short.Seed, within, o.repeat(short.Seed, within))
	if short.Violation != failed.Violation {
		text += "\n    which ends with: " + short.Violation
	}
	return text
}

func run(args []string, out, errs io.Writer) int {
	var o options
	var seed string
	f := flag.NewFlagSet("sim", flag.ContinueOnError)
	f.SetOutput(errs)
	f.StringVar(&seed, "seed", "", "run this seed")
	f.Var(&o.seeds, "seeds", "run these seeds, as FIRST..LAST, or FIRST..LAST/STEP")
	f.BoolVar(&o.corpus, "corpus", false, "run the seeds that ever failed before the others")
	f.BoolVar(&o.quiet, "quiet", false, "print failing seeds and totals only")
	f.BoolVar(&o.counts, "counts", true, "print how often each fault and event occurred")
	f.BoolVar(&o.trace, "trace", false, "tell what happens, message by message")
	f.BoolVar(&o.coverage, "coverage", false, "add to the totals where crashes struck and which roles changed")
	f.BoolVar(&o.floor, "floor", false, "fail also when the seeds came across too little: for 1,000 of them or more")
	f.BoolVar(&o.shorten, "shorten", true, "look for a shorter run of a seed that fails")
	f.DurationVar(&o.horizon, "horizon", 0, "end the phase of faults after this simulated time (default: as the seed says, 60s)")
	f.DurationVar(&o.duration, "for", 0, "go on with the next seeds until this much time has passed")
	f.IntVar(&o.procs, "procs", runtime.NumCPU(), "processes that share the seeds")
	f.BoolVar(&o.worker, "worker", false, "print totals for a parent process")
	f.StringVar(&o.planted, "planted", "", "the name of the bug that test/faults/zoo has built into this program")
	if err := f.Parse(args); err != nil {
		return 2
	}
	if seed != "" {
		if err := o.seeds.Set(seed); err != nil {
			fmt.Fprintln(errs, "sim: -seed:", err)
			return 2
		}
	}
	if f.NArg() > 0 || (o.seeds == seedRange{} && !o.corpus) {
		fmt.Fprintln(errs, "usage: sim -seed N [-trace] | sim -seeds FIRST..LAST | sim -for DURATION -seeds FIRST..; sim -h for more")
		return 2
	}
	debug.SetGCPercent(400) // runs are short and the heap is small: collect less often
	runtime.GOMAXPROCS(1)   // a run is one goroutine, and there is a process for each processor
	failed, err := runAll(o, out)
	switch {
	case err != nil:
		fmt.Fprintln(errs, "sim:", err)
		return 2
	case failed > 0:
		return 1
	}
	return 0
}

// totals are what several seeds came to.
type totals struct {
	Seeds     int
	Simulated time.Duration
	Counts    sim.Counts
	Failures  []string
}

func (t *totals) add(o totals) {
	t.Seeds += o.Seeds
	t.Failures = append(t.Failures, o.Failures...)
	t.Simulated += o.Simulated
	t.Counts.Add(o.Counts)
}

func (t *totals) print(out io.Writer, wall time.Duration, o options) {
	fmt.Fprintf(out, "%d seeds, %d failed, %.1f simulated hours in %.1f s (%.0f simulated s per s)\n", t.Seeds, len(t.Failures),
		t.Simulated.Hours(), wall.Seconds(), t.Simulated.Seconds()/wall.Seconds())
	if o.counts {
		t.Counts.Print(out, o.coverage)
	}
	// Once more, where somebody finds them who has only the end of a long log.
	for _, f := range t.Failures {
		fmt.Fprintln(out, f)
	}
}
