package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/dev/refdoc"
)

func TestCommandReferenceIsCurrent(t *testing.T) {
	root := newApp(strings.NewReader(""), io.Discard, io.Discard, nil).newRoot()
	var page refdoc.Page
	page.Add("# quorumctl commands")
	page.Add(refdoc.Escape(root.Long))

	inGroup := func(group *cobra.Group) []*cobra.Command {
		return slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.GroupID != group.ID })
	}
	var rows [][]string
	for _, group := range root.Groups() {
		for _, cmd := range inGroup(group) {
			rows = append(rows, []string{"[`" + cmd.Name() + "`](#quorumctl-" + cmd.Name() + ")", refdoc.Escape(cmd.Short)})
		}
	}
	page.Table([]string{"Command", "Description"}, rows)

	page.Add("## Global flags")
	rows = nil
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) { rows = append(rows, refdoc.FlagRow(f)) })
	page.Table(refdoc.FlagHeader, rows)

	var describe func(cmd *cobra.Command, heading string)
	describe = func(cmd *cobra.Command, heading string) {
		if cmd.Hidden {
			return
		}
		page.Add(heading + " " + cmd.CommandPath())
		page.Command(cmd)
		for _, sub := range cmd.Commands() {
			describe(sub, "####")
		}
	}
	for _, group := range root.Groups() {
		page.Add("## " + strings.TrimSuffix(group.Title, ":"))
		for _, cmd := range inGroup(group) {
			describe(cmd, "###")
		}
	}
	page.Check(t, "../../docs/reference/quorumctl.md")
}
