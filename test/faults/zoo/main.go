// Command zoo checks that the simulator, the tests and the drills find the planted bugs in test/faults/zoo/bugs. Package test/internal/planted
// describes the format of those files.
//
//	go run -C test ./faults/zoo                                        all bugs
//	go run -C test ./faults/zoo -bug 'lease-.*'                        the bugs whose whole name matches a regular expression
//	go run -C test ./faults/zoo -file storage/wal -list                list the bugs that edit a file or directory
//	go run -C test ./faults/zoo -since main -check                     type-check the bugs in files that differ from a revision
//	go run -C test ./faults/zoo -bug NAME -- -seed 3 -trace            run the simulator with one bug and these arguments
//	go run -C test ./faults/zoo -detector sim -rewrite                 record the seeds that find the bugs, after a change has shifted them
//
// A bug is selected if it matches all of -bug, -file, -since, -detector, -drawn and -fifth. The exit code is 1 if a bug is not found or does not compile.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"

	"github.com/quorumkv/quorumkv/test/internal/planted"
)

type options struct {
	selection
	list, check bool
	rewrite     bool
	procs       int
	seeds       uint64
	reports     string
}

// errFailed is returned after the failures themselves have been printed.
var errFailed = errors.New("failed")

func main() {
	var o options
	flag.StringVar(&o.name, "bug", "", "select the bugs whose whole name matches this `regexp`")
	flag.StringVar(&o.files, "file", "", "select the bugs that edit one of these comma-separated `paths`, or a file below one")
	flag.StringVar(&o.since, "since", "", "select the bugs that edit a file which differs from this Git `revision`")
	flag.StringVar(&o.detector, "detector", "", "select the bugs with this `kind` of detector: sim, test, drill or lifecycle")
	flag.BoolVar(&o.drawn, "drawn", false, "select the bugs that name a seed of drawn data, and run that seed as their detector; needs cgroups")
	flag.UintVar(&o.fifth, "fifth", 0, "select this `part`, from 1 to 5, of the bugs")
	flag.BoolVar(&o.list, "list", false, "only list the bugs")
	flag.BoolVar(&o.check, "check", false, "only check that the bugs apply and type-check")
	flag.BoolVar(&o.rewrite, "rewrite", false, "write the simulator seed that finds a bug into the bug's file")
	flag.IntVar(&o.procs, "procs", runtime.NumCPU(), "number of simulator processes")
	flag.Uint64Var(&o.seeds, "seeds", 2000, "number of simulator seeds after which a bug counts as not found")
	flag.StringVar(&o.reports, "reports", "", "keep the reports of drills in this `directory`")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, o, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "zoo:", err)
		if errors.Is(err, errFailed) {
			os.Exit(1)
		}
		os.Exit(2)
	}
}

func run(ctx context.Context, o options, simulatorArgs []string) error {
	if o.procs < 1 {
		return errors.New("-procs must be at least 1")
	}
	tree, err := planted.FindTree()
	if err != nil {
		return err
	}
	bugs, err := tree.Bugs()
	if err != nil {
		return err
	}
	if bugs, err = o.filter(tree, bugs); err != nil {
		return err
	}
	switch {
	case o.list:
		for _, b := range bugs {
			fmt.Printf("%s (%s), detector: %s\n    %s\n", b.Name, b.Position, b.DetectedBy(), b.What)
		}
		return nil
	case o.check:
		return typeCheck(tree, bugs)
	}

	dir, err := os.MkdirTemp("", "zoo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := newRunner(tree, dir, o)
	if len(simulatorArgs) > 0 {
		return r.runSimulator(ctx, bugs, simulatorArgs)
	}
	return r.detectAll(ctx, bugs)
}

func typeCheck(tree planted.Tree, bugs []planted.Bug) error {
	var failed []string
	passes := func(b planted.Bug, err error) bool {
		if err != nil {
			fmt.Printf("%s: bug %s: %v\n", b.Position, b.Name, err)
			failed = append(failed, b.Name)
		}
		return err == nil
	}
	var valid []planted.Bug
	for _, b := range bugs {
		if passes(b, tree.Validate(b)) {
			valid = append(valid, b)
		}
	}
	if len(valid) > 0 {
		checker, err := tree.NewTypeChecker(valid)
		if err != nil {
			return err
		}
		for _, b := range valid {
			passes(b, checker.Check(b))
		}
	}
	return summarize(len(bugs), failed)
}

func summarize(total int, failed []string) error {
	if len(failed) > 0 {
		return fmt.Errorf("%d of %d bugs %w: %v", len(failed), total, errFailed, failed)
	}
	fmt.Printf("ok: %d bugs\n", total)
	return nil
}
