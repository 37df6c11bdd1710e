// Command steps runs the test suites of table.go. The Makefile calls it, and sets the environment of the go command.
//
//	steps                                 lists the suites
//	steps [-options 'NAME...'] NAME...    runs suites, or the gate test, presubmit or ci
//	steps [-options 'NAME...'] release    runs or resumes the release gate; see docs/releasing.md
//	steps [-options SINCE] results        prints the results of the release gate
//	steps -names NAME...                  prints the names of the suites
//	steps -packages NAME...               prints Debian's packages for the programs that this machine lacks
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

// budgets are the times that the gates should take on two cores.
var budgets = map[string]time.Duration{"presubmit": 25 * time.Minute, "ci": time.Hour}

var (
	optionNames   = flag.String("options", "", "the environment variables that are options of the suites")
	printNames    = flag.Bool("names", false, "print the names of the suites, and run nothing")
	printPackages = flag.Bool("packages", false, "print the missing Debian packages, and run nothing")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	repository.Enter()
	passed, err := run(flag.Args())
	if err != nil {
		log.Fatal(err)
	}
	if !passed {
		os.Exit(1)
	}
}

func run(names []string) (passed bool, err error) {
	only := strings.Join(names, " ")
	switch {
	case only == "" && *optionNames != "":
		return false, fmt.Errorf("the options %s need a suite\nName it with NAME=SUITE", *optionNames)
	case only == "":
		return true, list(os.Stdout)
	case *printNames || *printPackages:
		return true, describe(names)
	case only == "release" || only == "results":
		return runRelease(only == "release")
	}
	r := runner{out: os.Stdout, options: strings.Fields(*optionNames), isGate: slices.Contains(gateNames, only), budget: budgets[only]}
	suites, err := selectWithOptions(names, r.options)
	return err == nil && r.run(untilSignal(), suites), err
}

// selectWithOptions selects suites, and checks that each accepts the options.
func selectWithOptions(names []string, o options) ([]suite, error) {
	suites, err := selectSuites(names)
	for _, s := range suites {
		if _, err := s.command(o); err != nil {
			return nil, err
		}
	}
	return suites, err
}

func describe(names []string) error {
	suites, err := selectSuites(names)
	var lines []string
	for _, s := range suites {
		if *printNames {
			lines = append(lines, s.name)
		} else {
			lines = append(lines, missingPackages(strings.Fields(s.needs+" "+s.wants))...)
		}
	}
	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		fmt.Println(line)
	}
	return err
}

func runRelease(runSuites bool) (passed bool, err error) {
	r := releaseRunner{out: os.Stdout, records: "suite-results", options: strings.Fields(*optionNames)}
	since, repeat := r.options.take("SINCE"), r.options.take("SUITES")
	if r.accepted, err = commitsSince(cmp.Or(since, "HEAD")); err != nil {
		return false, fmt.Errorf("SINCE: %w", err)
	}
	suites, err := selectWithOptions(strings.Fields(cmp.Or(repeat, "release")), r.options)
	switch {
	case err != nil || !runSuites:
	case repeat != "":
		err = r.repeat(untilSignal(), suites)
	default:
		err = r.resume(untilSignal(), suites)
	}
	if err != nil {
		return false, err
	}
	return printResults(r.out, r.records, table, r.accepted)
}

// untilSignal returns a context that SIGINT or SIGTERM cancels. The running suite gets the signal through the process group, and this
// process must keep reading its output, or SIGPIPE would end the suite's cleanup of containers and mounts.
func untilSignal() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	return ctx
}
