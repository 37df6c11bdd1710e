// Command steps runs make targets one after another, continues after a failure, and ends with a summary.
//
//	go run -C test/tools ./steps [-background TARGET,...] [-budget DURATION] TARGET...
//
// With -records, it runs the long suites of a release, and resumes an earlier run; see docs/releasing.md.
//
//	go run -C test/tools ./steps -records DIRECTORY [-since COMMIT] [-options TEXT] [-repeat 'TARGET...' | -print] TARGET...
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

func main() {
	repository.Enter()
	r := runner{out: os.Stdout, make: []string{cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory"}}
	flag.StringVar(&r.background, "background", "", "run these targets, separated by commas, beside those after them, at the lowest priority")
	flag.DurationVar(&r.budget, "budget", 0, "warn if all targets together take longer")
	records := flag.String("records", "", "keep the results in this directory, and run only the targets that have not passed")
	since := flag.String("since", "HEAD", "-records: accept the results of this commit and of later commits")
	options := flag.String("options", "", "-records: show these options of make beside the results")
	repeat := flag.String("repeat", "", "-records: run only these targets, separated by spaces, even if they have passed")
	printOnly := flag.Bool("print", false, "-records: print the results, and run nothing")
	flag.Parse()
	if flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	if *records == "" {
		exit(r.run(flag.Args()), nil)
	}
	accepted, err := commitsSince(*since)
	if err != nil {
		log.Fatal("SINCE: ", err)
	}
	suites := suiteRunner{out: r.out, make: r.make, records: recordDir(*records), accepted: accepted, options: *options}
	switch {
	case *printOnly:
	case *repeat != "":
		err = suites.repeat(untilSignal(), strings.Fields(*repeat), flag.Args())
	default:
		err = suites.resume(untilSignal(), flag.Args())
	}
	if err != nil {
		log.Fatal(err)
	}
	exit(printTable(r.out, suites.records, flag.Args(), accepted))
}

func exit(passed bool, err error) {
	if err != nil {
		log.Fatal(err)
	}
	if !passed {
		os.Exit(1)
	}
	os.Exit(0)
}

// untilSignal returns a context that SIGINT or SIGTERM cancels. The running suite gets the signal through the process group, and this
// process must keep reading its output, or SIGPIPE would end the suite's cleanup of containers and mounts.
func untilSignal() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	return ctx
}

type runner struct {
	out        io.Writer
	make       []string // the command to which a target is appended
	background string
	budget     time.Duration
}

// run reports whether all targets succeeded.
func (r runner) run(targets []string) bool {
	start := time.Now()
	results := make([]result, len(targets))
	var background sync.WaitGroup
	for i, target := range targets {
		command := slices.Concat(r.make, []string{target})
		fmt.Fprintf(r.out, "\n=== [%d/%d] make %s\n", i+1, len(targets), target)
		if slices.Contains(strings.Split(r.background, ","), target) {
			fmt.Fprintln(r.out, "This step runs in the background.")
			background.Go(func() {
				results[i] = runStep(r.out, target, slices.Concat([]string{"nice", "-n", "19"}, command), 10*time.Minute)
			})
		} else {
			results[i] = runStep(r.out, target, command, 30*time.Second)
		}
	}
	background.Wait()
	return r.summarize(results, time.Since(start).Round(time.Second))
}

func (r runner) summarize(results []result, took time.Duration) (passed bool) {
	fmt.Fprintln(r.out, "\n=== Summary")
	failed := 0
	for _, s := range results {
		verdict := "ok"
		if s.err != nil {
			verdict = "FAIL"
			failed++
		}
		fmt.Fprintf(r.out, "%-4s  make %-14s %7v  (CPU %v)\n", verdict, s.target, s.took.Round(time.Second), s.cpu.Round(time.Second))
		for _, line := range s.notable {
			fmt.Fprintln(r.out, "       ", line)
		}
	}
	if r.budget > 0 && took > r.budget {
		fmt.Fprintf(r.out, "Warning: the budget is %v. Unless the machine was busy, make the longest step faster.\n", r.budget)
	}
	if failed > 0 {
		fmt.Fprintf(r.out, "FAILED: %d of %d steps, in %v\n", failed, len(results), took)
		return false
	}
	fmt.Fprintf(r.out, "PASSED: %d of %[1]d steps, in %v\n", len(results), took)
	return true
}
