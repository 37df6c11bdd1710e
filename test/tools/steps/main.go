// Command steps runs the suites that its arguments name, or else lists the suites of groups.go and table.go. The Makefile calls it, and
// sets the environment of the go command. docs/releasing.md describes the arguments release and results.
//
// The suites run one at a time. Only suites that do not read the clock, such as the simulator and the static checks, run beside them at the
// lowest priority.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

var (
	optionNames   = flag.String("options", "", "the environment variables that are options of the suites")
	printPackages = flag.Bool("packages", false, "print Debian's packages of the programs that this machine lacks, and run nothing")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	repository.Enter()
	// The running suite gets a signal through the process group. This process must keep reading its output, or SIGPIPE would end the
	// suite's cleanup of containers and mounts.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var given options
	for name := range strings.FieldsSeq(*optionNames) {
		given = append(given, name+"="+os.Getenv(name))
	}
	if passed, err := run(ctx, strings.Join(flag.Args(), " "), given); err != nil {
		log.Fatal(err)
	} else if !passed {
		os.Exit(1)
	}
}

func run(ctx context.Context, names string, o options) (passed bool, err error) {
	suites, err := expand(strings.Fields(names), o)
	switch {
	case names == "" && len(o) > 0:
		return false, fmt.Errorf("the options %s need a suite\nName it with NAME=SUITE", *optionNames)
	case names == "":
		return true, list(os.Stdout)
	case *printPackages:
		for _, s := range suites {
			fmt.Println(missingPackages(s.needs + " " + s.wants))
		}
		return true, err
	case names == "release" || names == "results":
		return runRelease(ctx, os.Stdout, o, names == "results")
	}
	if err != nil {
		return false, err
	}
	maySkip := slices.Contains(everyday, names)
	r := runAll(ctx, os.Stdout, suites, maySkip)
	if s, err := find(names); err == nil && s.parts != nil && s.overBudget(r.took) != "" {
		fmt.Printf("%s is %s. Unless the machine was busy or its caches were empty, make the longest part faster.\n", names, s.overBudget(r.took))
	}
	return r.passes(maySkip), nil
}
