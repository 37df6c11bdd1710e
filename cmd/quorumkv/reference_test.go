package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/dev/refdoc"
)

const flagsIntroduction = `# Server flags

This page lists every flag of ~quorumkv~ with its default, its environment variable and its key in the YAML configuration file.
Each environment variable also works with the prefix ~ETCD_~ in place of ~QUORUMKV_~. A flag without an argument is a boolean that is
off unless a default is shown; turn one off with ~--enable-ui=false~. [~--dry-run~](../configuration.md#dry-run) exists only as a flag.

[Configuration](../configuration.md) explains the file format, the [precedence](../configuration.md#precedence) of the sources, and
how QuorumKV treats [etcd flags that are not listed here](../configuration.md#unsupported-etcd-flags).`

func TestFlagReferenceIsCurrent(t *testing.T) {
	root := newRoot()
	var page refdoc.Page
	page.Add(strings.ReplaceAll(flagsIntroduction, "~", "`"))
	for _, group := range settings.FlagGroups {
		var rows [][]string
		for _, name := range group.Flags {
			variable := "QUORUMKV_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
			key := refdoc.Code(name)
			if name == "config-file" {
				key = ""
			}
			rows = append(rows, append(refdoc.FlagRow(root.Flags().Lookup(name)), refdoc.Code(variable), key))
		}
		page.Add("## " + group.Title + " flags")
		page.Table(slices.Concat(refdoc.FlagHeader, []string{"Environment variable", "Configuration key"}), rows)
	}
	for _, cmd := range root.Commands() {
		page.Add("## " + cmd.CommandPath())
		page.Command(cmd)
	}
	page.Check(t, "../../docs/reference/flags.md")
}
