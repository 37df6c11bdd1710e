package main

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/dev/refdoc"
)

const flagsIntroduction = `# Server flags

This page lists every flag of ~quorumkv~. Each is also a key of the configuration file and an environment variable: ~--data-dir~ is
~data-dir~, and ~QUORUMKV_DATA_DIR~ or ~ETCD_DATA_DIR~. A flag without an argument is a boolean that is off unless a default is shown; turn
one off with ~--enable-ui=false~. ~--config-file~ has no key, and [~--dry-run~](../configuration.md#dry-run) exists only as a flag.

[Configuration](../configuration.md) explains the [precedence](../configuration.md#precedence) of the sources, and
how QuorumKV treats [etcd flags that are not listed here](../configuration.md#unsupported-etcd-flags).`

func TestFlagReferenceIsCurrent(t *testing.T) {
	root := newRoot()
	var page refdoc.Page
	page.Add(strings.ReplaceAll(flagsIntroduction, "~", "`"))
	for _, group := range settings.FlagGroups {
		var rows [][]string
		for _, name := range group.Flags {
			rows = append(rows, refdoc.FlagRow(root.Flags().Lookup(name)))
		}
		page.Add("## " + group.Title + " flags")
		page.Table(refdoc.FlagHeader, rows)
	}
	for _, cmd := range root.Commands() {
		page.Add("## " + cmd.CommandPath())
		page.Command(cmd)
		if cmd.Example != "" && cmd.HasAvailableLocalFlags() {
			page.Add(refdoc.Code(cmd.CommandPath()+" --help") + " has examples.")
		}
	}
	page.Check(t, "../../docs/reference/flags.md")
}
