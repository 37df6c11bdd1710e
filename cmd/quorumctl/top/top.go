// Package top has the command top, which shows in a terminal what the page of a member shows.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Everything that is shown is a [sheet] first, which lets no control character pass. once.go prints one. On a terminal, one goroutine
// (live.go) owns the [screen] with its four views, and hears of keys, of the member's stream and of answers to what the views have asked.
package top

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

const help = `Show the live state of the cluster, like the web UI at http://MEMBER:2379/ui. There are four views:

  1 Overview   cluster health and suggested actions, members, request rates and events
  2 Keys       keys as a tree split at /, their values, and the changes in each revision
  3 Clients    the busiest keys, locks and elections, watches and leases
  4 Drills     start and follow a drill (chaos test), if the members have drills enabled

On a terminal, 1 to 4 and Tab switch views, and the bottom line lists the other keys. q or Ctrl-C quits. If an endpoint
fails, top switches to the next one. If the output is not a terminal, or with -w json, one view is printed once.`

const examples = `  quorumctl top
  quorumctl top --keys config/
  quorumctl top --clients
  quorumctl top --drills
  quorumctl top > status.txt`

// options say where top begins.
type options struct {
	view  int
	key   string // or prefix
	hex   bool
	token string // of drills
}

// New returns the command top.
func New(run *program.Run) *cobra.Command {
	var o options
	var chosen [len(viewNames)]bool
	cmd := &cobra.Command{
		Use:               "top [--keys [prefix or key] | --clients | --drills]",
		Short:             "Show live cluster health, keys, clients and drills",
		Long:              help,
		Example:           examples,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&chosen[ofKeys], "keys", false, "start in the Keys view, at the prefix or key given as argument")
	cmd.Flags().BoolVar(&chosen[ofClients], "clients", false, "start in the Clients view: busiest keys, locks, elections, watches "+
		"and leases")
	cmd.Flags().BoolVar(&chosen[ofDrills], "drills", false, "start in the Drills view")
	cmd.Flags().StringVar(&o.token, "drills-token", "", "the members' drill token (or QUORUMCTL_DRILLS_TOKEN; default: prompt)")
	program.CompleteFlag(cmd, "drills-token")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.choose(chosen[:], args); err != nil {
			return err
		}
		printer, set, err := connection.Prepare(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		if len(set.Spec.Endpoints) == 0 {
			return connection.NoEndpoints()
		}
		s, f := openSession(set.Inspecting(), responsiveFirst(set))
		if f != nil {
			return f
		}
		defer s.Close()
		o.hex, o.token = cmd.Flag("hex").Value.String() == "true", cmp.Or(o.token, run.Variable("DRILLS_TOKEN"))
		if t := findTerminal(run); t != nil && cmd.Flag("write-out").Value.String() == "simple" {
			return showLive(run, s, t, o)
		}
		return printOnce(s, printer, o)
	}
	return cmd
}

func (o *options) choose(chosen []bool, args []string) error {
	for view, on := range chosen {
		if on && o.view != ofOverview {
			return exit.Errorf(exit.BadArgs, "top can start in only one view").Hint("give only one of --keys, --clients and --drills")
		}
		if on {
			o.view = view
		}
	}
	switch {
	case len(args) == 0:
	case o.view != ofKeys:
		return exit.Errorf(exit.BadArgs, "top takes an argument only with --keys").
			Hint("to show a key: quorumctl top --keys %s", shellword.Quote(args[0])).
			Hint("to select a member: quorumctl top --endpoints %s", shellword.Quote(args[0]))
	case len(args) > 1:
		return exit.Errorf(exit.BadArgs, "top --keys takes one prefix or key, not %d", len(args)).Hint("quote a prefix or key that " +
			"contains spaces")
	default:
		o.key = args[0]
	}
	return nil
}
