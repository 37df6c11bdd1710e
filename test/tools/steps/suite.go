package main

import (
	_ "embed"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

// gate is a set of suites that must pass. Each gate includes the gates before it.
type gate int

const (
	gateTest      gate = iota // make test
	gatePresubmit             // make presubmit
	gateCI                    // .ci/run and make test-full
	gateRelease
)

var gateNames = []string{"test", "presubmit", "ci", "release"}

type suite struct {
	name, what string
	gate       gate // the first gate that runs the suite
	minutes    int
	// needs and wants name prerequisites. Without one of needs, the suite is skipped. Without one of wants, some of its tests skip
	// themselves, and its result is partial. Neither passes the release gate.
	needs, wants string
	// background says that no result depends on the real clock, so the suite can use the CPU time that the others leave idle.
	background bool
	script     string
}

// selectSuites returns the suites with these names, and the suites of the gates with these names.
func selectSuites(names []string) (selected []suite, err error) {
	for _, name := range names {
		last, before := gate(slices.Index(gateNames, name)), len(selected)
		for _, s := range table {
			if s.name == name || s.gate <= last {
				selected = append(selected, s)
			}
		}
		if len(selected) == before {
			return nil, fmt.Errorf("unknown suite %q\nRun make suite for the list", name)
		}
	}
	return selected, nil
}

func list(out io.Writer) error {
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(rows, "SUITE\tGATE\tMINUTES\tTESTS")
	for _, s := range table {
		fmt.Fprintf(rows, "%s\t%s\t%d\t%s\n", s.name, gateNames[s.gate], s.minutes, s.what)
		if s.needs+s.wants != "" {
			fmt.Fprintf(rows, "\t\t\t  needs %s\n", strings.Join(strings.Fields(s.needs+" "+s.wants), ", "))
		}
	}
	fmt.Fprintf(rows, `
make suite NAME=SUITE runs a suite, or one of the gates %s. Each gate includes the gates before it.
make suite NAME=results prints the results of the release gate.
The minutes are rounded up, and some suites of a gate overlap. test/tools/steps/prerequisites.go defines what the suites need.
`, strings.Join(gateNames, ", "))
	return rows.Flush()
}

//go:embed prelude.sh
var prelude string

// options are the names of the environment variables that make received on its command line, such as SEEDS.
type options []string

func (o options) String() string {
	var settings []string
	for _, name := range o {
		settings = append(settings, name+"="+os.Getenv(name))
	}
	return strings.Join(settings, " ")
}

// take removes an option, and returns its value, or "" if it was not given.
func (o *options) take(name string) string {
	i := slices.Index(*o, name)
	if i < 0 {
		return ""
	}
	*o = slices.Delete(*o, i, i+1)
	return os.Getenv(name)
}

// command returns the command that runs the suite with some options. The comment of [table] says how they reach the script.
func (s suite) command(o options) ([]string, error) {
	command := []string{"bash", "-c", prelude + s.script, s.name}
	for _, name := range o {
		value := os.Getenv(name)
		if name == "LOGS" || name == "REPORTS" { // a test runs in the directory of its package
			var err error
			if value, err = filepath.Abs(value); err != nil {
				return nil, err
			}
		}
		switch {
		case regexp.MustCompile(`\$\{?` + regexp.QuoteMeta(name) + `\b`).MatchString(s.script):
		case strings.Contains(s.script, `"$@"`):
			command = append(command, "-"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+value)
		default:
			return nil, fmt.Errorf("the suite %s has no option %s", s.name, name)
		}
	}
	return command, nil
}
