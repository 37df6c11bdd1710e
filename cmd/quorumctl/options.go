package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/usage"
)

func (a *app) newOptions() *cobra.Command {
	return &cobra.Command{
		Use:   "options",
		Args:  program.NoArguments,
		Short: "Show the global flags",
		Long: `Show the global flags, which every command accepts.

Each global flag can also be set with an environment variable: for example, --command-timeout with
QUORUMCTL_COMMAND_TIMEOUT or ETCDCTL_COMMAND_TIMEOUT. A flag takes precedence over environment variables, and
QUORUMCTL_ takes precedence over ETCDCTL_.`,
		Example:           `  quorumctl options`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(a.Stdout, "Global flags, which every command accepts:")
			fmt.Fprintln(a.Stdout)
			fmt.Fprint(a.Stdout, globalUsages(cmd.Root()))
		},
	}
}

// globalUsages describes the global flags, which are hidden everywhere else.
func globalUsages(root *cobra.Command) string {
	shown := pflag.NewFlagSet("global", pflag.ContinueOnError)
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		visible := *f
		visible.Hidden = false
		shown.AddFlag(&visible)
	})
	return usage.FlagUsages(shown)
}
