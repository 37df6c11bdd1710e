package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/cli/usage"
)

// groupFlagsInHelp makes the help of the root command list its flags by topic. Subcommands keep a single list. Call it after usage.Tidy.
func groupFlagsInHelp(root *cobra.Command) {
	const list = "Flags:\n{{flagUsages .LocalFlags | trimTrailingWhitespaces}}"
	cobra.AddTemplateFunc("groupedFlagUsages", groupedFlagUsages)
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), list,
		"{{if .HasParent}}"+list+"{{else}}{{groupedFlagUsages .LocalFlags | trimTrailingWhitespaces}}{{end}}", 1))
}

func groupedFlagUsages(flags *pflag.FlagSet) string {
	var text strings.Builder
	for _, g := range slices.Concat(settings.FlagGroups, []settings.FlagGroup{{Title: "Other", Flags: []string{dryRunFlag, "help", "version"}}}) {
		group := pflag.NewFlagSet(g.Title, pflag.ContinueOnError)
		group.SortFlags = false
		for _, name := range g.Flags {
			group.AddFlag(flags.Lookup(name))
		}
		text.WriteString(g.Title + " flags:\n" + usage.FlagUsages(group) + "\n")
	}
	return text.String()
}
