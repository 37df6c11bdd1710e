// Package drills has the command drill, which runs the drills of internal/drill on a running cluster or on one of its own, and
// writes their reports.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package drills

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/internal/drill"
)

// Exit codes of drills, which etcdctl does not have. A signal that stops one is 128 and its number, as in shells.
const (
	exitFailed = 1 // a promise was broken or a mark missed
	exitNotRun = 2 // the drill could not be run
)

const help = `Run chaos tests (drills) that inject faults into a cluster and verify that no data is lost.

A drill puts load on the cluster, injects a fault, removes it, checks the clients' history for lost writes, stale reads and
other violated guarantees, and writes a report. It runs on a temporary cluster (--local 3), or on a running cluster whose
members were started with --enable-drills. It writes only under its own key prefix and deletes those keys afterwards.
Built-in faults expire automatically, even if quorumctl is killed. For real faults on any cluster, use observe or --inject.

The exit code is 0 if the drill passed, 1 if a guarantee was violated, a premise was not proven or a threshold was missed,
and 2 if it could not run.`

const examples = `  quorumctl drill list
  quorumctl drill run failover --local 3
  quorumctl drill failover --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --rounds 5`

// commands are `quorumctl drill` and the commands below it.
type commands struct {
	*program.Run
	engine Engine
}

// New returns the command drill and those below it.
func New(run *program.Run, engine Engine) *cobra.Command {
	c := &commands{run, engine}
	cmd := &cobra.Command{
		Use:     "drill <subcommand or name of a drill>",
		Short:   "Inject faults and verify that no data is lost (chaos tests)",
		Long:    help,
		Example: examples,
	}
	cmd.AddGroup(&cobra.Group{ID: groupCommands, Title: "Commands:"}, &cobra.Group{ID: groupDrills, Title: "Drills:"})
	cmd.AddCommand(c.newList(), c.newRun(), c.newCheck())
	for _, s := range c.engine.Scenarios() {
		cmd.AddCommand(c.newNamed(s))
	}
	cmd.DisableFlagsInUseLine = true
	cmd.SetFlagErrorFunc(c.flagError)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return c.unknown(args[0])
	}
	return cmd
}

const (
	groupCommands = "commands"
	groupDrills   = "drills"
)

// flagError reports an unknown drill before it reports a flag that only drills have.
func (c *commands) flagError(cmd *cobra.Command, err error) error {
	if cmd.Name() == "drill" && cmd.Flags().NArg() > 0 {
		return c.unknown(cmd.Flags().Arg(0))
	}
	return cannotDrill(program.FlagError(cmd, err))
}

// cannotDrill puts an error and its hints on one line, with the exit code exitNotRun. It leaves errors alone that say how a
// drill ended.
func cannotDrill(err error) error {
	if err == nil {
		return nil
	}
	var f *exit.Error
	if !errors.As(err, &f) {
		f = &exit.Error{Err: err}
	}
	if f.Err == nil || f.Code > exit.BadArgs { // printed already, or ended by a signal
		return f
	}
	text := strings.Join(append([]string{f.Err.Error()}, f.Hints...), "; ")
	return exit.Errorf(exitNotRun, "%s", strings.Join(strings.Fields(text), " "))
}

// drillError applies cannotDrill to what run returns.
func drillError(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error { return cannotDrill(run(cmd, args)) }
}

func (c *commands) find(name string) (drill.Scenario, error) {
	for _, s := range c.engine.Scenarios() {
		if s.Name == name {
			return s, nil
		}
	}
	return drill.Scenario{}, c.unknown(name)
}

func (c *commands) unknown(name string) error {
	f := exit.Errorf(exitNotRun, "unknown drill %q", name)
	if near := nearestOf(name, c.names()); len(near) > 0 {
		return f.Because("%w; did you mean %s? `quorumctl drill list` shows all", f.Err, strings.Join(near, " or "))
	}
	return f.Because("%w; available drills: %s", f.Err, strings.Join(c.names(), ", "))
}

func (c *commands) names() []string {
	var names []string
	for _, s := range c.engine.Scenarios() {
		names = append(names, s.Name)
	}
	return names
}

func (c *commands) newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List all drills",
		Long:  "List all drills and what each one needs and does. JSON output adds what passing proves, and the thresholds.",
		Example: `  quorumctl drill list
  quorumctl drill list -w json`,
		GroupID:           groupCommands,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = drillError(func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("drill list takes no arguments, not %q", args[0])
		}
		printer, _, err := connection.Prepare(c.Run, cmd, output.NewDrills)
		if err != nil {
			return err
		}
		list := []output.Drill{}
		for _, s := range c.engine.Scenarios() {
			list = append(list, output.Drill{Name: s.Name, Title: s.Title, Short: s.Short, Does: s.Does, Proves: s.Proves,
				NotProved: s.NotProved, Marks: s.Marks, NeedsProcesses: s.NeedsProcesses})
		}
		return printer.Drills(list)
	})
	return cmd
}

// nearestOf returns up to three candidates that a user may have meant by name, the nearest first. Half of the letters may
// differ: among few candidates a wrong guess costs nothing.
func nearestOf(name string, candidates []string) []string {
	near := slices.DeleteFunc(slices.Clone(candidates), func(c string) bool {
		return spelling.Distance(name, c) > max(len(name), len(c))/2 && !(len(name) >= 3 && strings.Contains(c, name))
	})
	slices.SortStableFunc(near, func(a, b string) int { return spelling.Distance(name, a) - spelling.Distance(name, b) })
	return near[:min(3, len(near))]
}
