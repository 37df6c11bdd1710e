package drills

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/internal/drill"
)

const runHelp = `Run a drill: put load on a cluster, inject a fault, remove it, and check the responses that clients received.

Progress is shown as a live chart on a terminal, and as log lines otherwise. Ctrl-C ends the drill early: it removes the
faults and checks the history recorded so far. A second Ctrl-C exits within seconds and without a report, unless --heal has to
finish. Every other signal that would end the drill has the same effect as Ctrl-C.

The report directory contains report.html, report.json for scripts, and the recorded history in history.jsonl.gz, which
"quorumctl drill check" can check again. With --local it also contains the members' server logs.

The exit code is 0 if the drill passed, 1 if a guarantee was violated, a premise was not proven or a threshold was missed,
2 if the drill could not run, and 130 if it was interrupted by Ctrl-C without a violation.`

func (c *commands) newRun() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "run [options] <name>",
		Short: "Run a drill",
		Long:  runHelp,
		Example: `  quorumctl drill run failover --local 3
  quorumctl drill run split-brain --local 5 --rounds 2 --report rehearsal
  quorumctl drill run failover --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --json > report.json`,
		GroupID:               groupCommands,
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			var names []string
			for _, s := range c.engine.Scenarios() {
				names = append(names, s.Name+"\t"+s.Short)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
	}
	f.register(cmd, c.engine.Scenarios()...)
	cmd.RunE = drillError(func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fmt.Errorf("drill run takes the name of a drill: %s", strings.Join(c.names(), ", "))
		}
		s, err := c.find(args[0])
		if err != nil {
			return err
		}
		if len(args) > 1 {
			return fmt.Errorf("drill run takes the name of one drill: unexpected argument %q", args[1])
		}
		return c.rehearse(cmd, f, s)
	})
	return cmd
}

// newNamed is `drill run NAME` as a command of its own, with a help page that explains the drill.
func (c *commands) newNamed(s drill.Scenario) *cobra.Command {
	var f flags
	example := fmt.Sprintf("  quorumctl drill %[1]s --local 3\n  quorumctl drill %[1]s --local 5 --rounds 2 --report rehearsal",
		s.Name)
	if !s.NeedsProcesses {
		example += fmt.Sprintf("\n  quorumctl drill %s --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379", s.Name)
	}
	if s.Observes {
		example = "  quorumctl drill observe --endpoints 10.0.0.1:2379 --duration 30m"
	}
	cmd := &cobra.Command{
		Use:                   s.Name + " [options]",
		Short:                 s.Short,
		Long:                  explain(s),
		Example:               example,
		GroupID:               groupDrills,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	f.register(cmd, s)
	cmd.RunE = drillError(func(cmd *cobra.Command, args []string) error {
		if !slices.Contains(c.Words, s.Name) { // a slip must do no harm: `drill fail` finds no drill, where cobra finds one
			return fmt.Errorf("the name of a drill cannot be abbreviated: quorumctl drill %s", s.Name)
		}
		if len(args) > 0 {
			return fmt.Errorf("drill %s takes flags only, not %q; see `quorumctl drill %s --help`", s.Name, args[0], s.Name)
		}
		return c.rehearse(cmd, f, s)
	})
	return cmd
}

// explain is the help of a scenario, from its own words.
func explain(s drill.Scenario) string {
	var b strings.Builder
	b.WriteString(s.Title + ".\n")
	section := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&b, "\n%s:\n%s\n", title, wrap(text, "  ", "  "))
		}
	}
	section("What it does", s.Does)
	section("What passing proves", s.Proves)
	section("What it does not prove", s.NotProved)
	section("Premises that it has to prove", strings.Join(s.Premises(), "; "))
	b.WriteString("\nThe drill passes if no guarantee is violated")
	if len(s.Marks) > 0 {
		b.WriteString(" and these thresholds are met")
	}
	b.WriteString(":\n")
	marks := s.Marks
	if len(marks) == 0 {
		marks = []string{"linearizability, no lost write, no stale read, complete watches, identical replicas"}
	}
	for _, m := range marks {
		b.WriteString(wrap(m, "  - ", "    ") + "\n")
	}
	if s.NeedsProcesses {
		b.WriteString("\n" + wrap("This drill stops or kills members, so it needs a temporary cluster: --local 3 or --local 5.", "", ""))
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// helpWidth is that of the help pages.
const helpWidth = 100

// wrap breaks a text into lines between words. first stands before the first line, others before the others.
func wrap(text, first, others string) string {
	var lines []string
	line := first
	for i, word := range strings.Fields(text) {
		if i > 0 && len(line)+1+len(word) > helpWidth {
			lines = append(lines, line)
			line = others + word
			continue
		}
		if strings.TrimSpace(line) != "" && i > 0 {
			line += " "
		}
		line += word
	}
	return strings.Join(append(lines, line), "\n")
}
