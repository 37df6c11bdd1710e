package program

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// Group makes cmd a command that only holds others. An unknown name below it is an error, not a page of help: a script may
// call a subcommand that only a newer quorumctl has, and must not take that for success.
func Group(cmd *cobra.Command, children ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(children...)
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		var names []string
		for _, c := range cmd.Commands() {
			if c.Hidden {
				continue
			}
			names = append(names, c.Name())
		}
		if f := missing(cmd.CommandPath(), args[0]); f != nil {
			return f
		}
		return exit.Errorf(exit.Failure, "unknown command %q for %q", args[0], cmd.CommandPath()).
			Hint("available commands: %s", strings.Join(names, ", "))
	}
	return cmd
}
