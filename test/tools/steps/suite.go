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

// gates are the sets of suites that must pass. Each gate includes the gates before it.
var gates = []string{"test", "presubmit", "ci", "release"}

type suite struct {
	name, what string
	gate       string // the first gate that runs the suite
	minutes    int
	// needs and wants name prerequisites. Without one of needs, the suite is skipped. Without one of wants, some of its tests skip
	// themselves, and its result is partial. Neither passes the release gate.
	needs, wants string
	// background says that no result depends on the real clock, so the suite can use the CPU time that the others leave idle.
	background bool
	script     string
}

// selectSuites returns the named suites and the suites of the named gates. Each must accept the options.
func selectSuites(names string, o options) (selected []suite, err error) {
	for name := range strings.FieldsSeq(names) {
		inGate := gates[:slices.Index(gates, name)+1]
		found := slices.DeleteFunc(slices.Clone(table), func(s suite) bool { return s.name != name && !slices.Contains(inGate, s.gate) })
		if len(found) == 0 {
			return nil, fmt.Errorf("unknown suite %q\nRun make suite for the list", name)
		}
		selected = append(selected, found...)
	}
	for _, s := range selected {
		if _, err := s.command(o); err != nil {
			return nil, err
		}
	}
	return selected, nil
}

func list(out io.Writer) error {
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(rows, "SUITE\tGATE\tMINUTES\tTESTS")
	for _, s := range table {
		fmt.Fprintf(rows, "%s\t%s\t%d\t%s\n", s.name, s.gate, s.minutes, s.what)
		if s.needs+s.wants != "" {
			fmt.Fprintf(rows, "\t\t\t  needs %s\n", strings.Join(strings.Fields(s.needs+" "+s.wants), ", "))
		}
	}
	fmt.Fprintf(rows, `
make suite NAME=SUITE runs a suite, or one of the gates %s. Each gate includes the gates before it.
make suite NAME=results prints the results of the release gate.
The minutes are rounded up, and some suites of a gate overlap. test/tools/steps/prerequisites.go defines what the suites need.
`, strings.Join(gates, ", "))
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

// command returns the command that runs the suite with some options. The comment of [table] says how they reach the script.
func (s suite) command(o options) ([]string, error) {
	command := []string{"bash", "-c", prelude + s.script, s.name}
	for _, name := range o {
		value := os.Getenv(name)
		if path, err := filepath.Abs(value); err == nil && (name == "LOGS" || name == "REPORTS") { // a test runs in the directory of its package
			value = path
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
