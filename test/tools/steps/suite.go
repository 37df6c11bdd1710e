package main

import (
	_ "embed"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

// A suite has either a script, or parts that it runs in order.
type suite struct {
	name, what string
	minutes    int // for a suite of the release gate, its budget
	// parts name other suites. Options can follow a name, as in "sim SEEDS=1..10".
	parts []string

	script  string
	options options // set by expand
	// needs and wants name prerequisites. Without one of needs, the suite is skipped. Without one of wants, some of its tests skip
	// themselves, and its result is partial. Neither passes the release gate.
	needs, wants string
	// background says that no result depends on the real clock, so the suite can use the CPU time that the others leave idle.
	background bool
}

func (s suite) String() string { return strings.TrimSpace(s.name + " " + s.options.String()) }

func find(name string) (suite, error) {
	i := slices.IndexFunc(table, func(s suite) bool { return s.name == name })
	if i < 0 {
		return suite{}, fmt.Errorf("unknown suite %q\nRun make suite for the list", name)
	}
	return table[i], nil
}

// expand returns the suites with scripts that some parts consist of. Each must accept the given options, which override the options of a part.
func expand(parts []string, given options) (expanded []suite, err error) {
	for _, part := range parts {
		words := strings.Fields(part)
		s, err := find(words[0])
		if err != nil {
			return nil, err
		}
		s.options = slices.Concat(words[1:], given)
		found := []suite{s}
		if s.parts == nil {
			_, err = s.command()
		} else {
			found, err = expand(s.parts, s.options)
		}
		if err != nil {
			return nil, err
		}
		expanded = append(expanded, found...)
	}
	return expanded, nil
}

func list(out io.Writer) error {
	rows := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(rows, "SUITE\tMINUTES\tTESTS")
	for _, s := range table {
		fmt.Fprintf(rows, "%s\t%d\t%s\n", s.name, s.minutes, s.what)
		if s.parts != nil {
			var names []string
			for _, part := range s.parts {
				names = append(names, strings.Fields(part)[0])
			}
			fmt.Fprintf(rows, "\t\t  runs %s\n", strings.Join(slices.Compact(names), ", "))
		}
		if s.needs+s.wants != "" {
			fmt.Fprintf(rows, "\t\t  needs %s\n", strings.Join(strings.Fields(s.needs+" "+s.wants), ", "))
		}
	}
	fmt.Fprint(rows, `
make suite NAME=SUITE runs a suite, and make suite NAME=results prints the results of the release gate.
As a part of another suite, a suite often runs at a smaller size; see test/tools/steps/groups.go.
test/tools/steps/prerequisites.go defines what the suites need.
`)
	return rows.Flush()
}

//go:embed prelude.sh
var prelude string

// options are settings such as SEEDS=1. Of two with the same name, the later one applies.
type options []string

func (o options) String() string { return strings.Join(o, " ") }

func (o options) has(name string) bool {
	return slices.ContainsFunc(o, func(option string) bool { return strings.HasPrefix(option, name+"=") })
}

// command returns the command that runs the suite's script. The comment of [scripts] says how the options reach it.
func (s suite) command() ([]string, error) {
	variables, flags := []string{"env"}, []string{}
	for _, option := range s.options {
		name, value, _ := strings.Cut(option, "=")
		if path, err := filepath.Abs(value); err == nil && (name == "LOGS" || name == "REPORTS") { // a test runs in the directory of its package
			value = path
		}
		switch {
		case regexp.MustCompile(`\$\{?` + regexp.QuoteMeta(name) + `\b`).MatchString(s.script):
			variables = append(variables, option)
		case strings.Contains(s.script, `"$@"`):
			flags = append(flags, "-"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+value)
		default:
			return nil, fmt.Errorf("the suite %s has no option %s", s.name, name)
		}
	}
	return slices.Concat(variables, []string{"bash", "-c", prelude + s.script, s.name}, flags), nil
}
