package program

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// NoArguments is the Args of a command that takes only flags.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return exit.Errorf(exit.BadArgs, "%s takes no arguments", cmd.CommandPath()).
		Hint("omit %q; `%s --help` lists the flags", args[0], cmd.CommandPath())
}
