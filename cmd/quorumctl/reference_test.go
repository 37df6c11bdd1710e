package main

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/dev/refdoc"
	"github.com/quorumkv/quorumkv/internal/drill"
)

func TestCommandReferenceIsCurrent(t *testing.T) {
	root := newApp(strings.NewReader(""), io.Discard, io.Discard, nil).newRoot()
	shortenDrills(t, root)
	guides := cutGuideText(t, root)
	var page refdoc.Page
	page.Add("# quorumctl commands")
	page.Add(refdoc.Escape(root.Long))
	page.Add("`quorumctl COMMAND --help` prints the complete help of a command, with examples.")

	inGroup := func(group *cobra.Group) []*cobra.Command {
		return slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.GroupID != group.ID })
	}
	var items []string
	for _, group := range root.Groups() {
		var links []string
		for _, cmd := range inGroup(group) {
			links = append(links, "[`"+cmd.Name()+"`](#quorumctl-"+cmd.Name()+")")
		}
		items = append(items, group.Title+" "+strings.Join(links, ", "))
	}
	page.List(items)

	page.Add("## Global flags")
	items = nil
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) { items = append(items, refdoc.FlagItem(f)) })
	page.List(items)

	shared := findSharedFlags(t, root)
	page.Add("## Shared flags")
	page.Add("Several commands have these flags. Each command lists the ones that it accepts.")
	items = nil
	for _, name := range sharedFlags {
		items = append(items, shared[name])
	}
	page.List(items)
	cutBucketHelp(t, root)
	page.Add("Buckets need [S3 credentials](../backup-s3.md#credentials).")

	for _, group := range root.Groups() {
		page.Add("## " + strings.TrimSuffix(group.Title, ":"))
		for _, top := range inGroup(group) {
			for _, cmd := range withSubcommands(top) {
				heading := "####"
				if cmd == top {
					heading = "###"
				}
				page.Add(heading + " " + cmd.CommandPath())
				var names []string
				for _, name := range sharedFlags {
					if f := cmd.LocalFlags().Lookup(name); f != nil && !f.Hidden && refdoc.FlagItem(f) == shared[name] {
						names = append(names, refdoc.Code("--"+name))
					}
				}
				page.Command(cmd, names...)
				if guide := guides[cmd]; guide != "" {
					page.Add(guide)
				}
			}
		}
	}
	page.Check(t, "../../docs/reference/quorumctl.md")
}

// withSubcommands returns a command and all commands below it, except the hidden ones.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	if cmd.Hidden {
		return nil
	}
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, withSubcommands(sub)...)
	}
	return all
}

// sharedFlags are described once. A command that has another description or default for one of them keeps its own.
var sharedFlags = []string{"consistency", "dir", "identity", "recipient", "recipients-file", "s3-instance-role", "s3-sse", "s3-sse-kms-key-id", "temp-dir"}

// findSharedFlags returns the description of each shared flag, from the first command that has it.
func findSharedFlags(t *testing.T, root *cobra.Command) map[string]string {
	shared := map[string]string{}
	for _, name := range sharedFlags {
		for _, cmd := range withSubcommands(root) {
			if f := cmd.LocalFlags().Lookup(name); f != nil && shared[name] == "" {
				shared[name] = refdoc.FlagItem(f)
			}
		}
		if shared[name] == "" {
			t.Fatalf("no command has the shared flag --%s", name)
		}
	}
	return shared
}

// cutBucketHelp removes the paragraph on S3 credentials from all commands.
func cutBucketHelp(t *testing.T, root *cobra.Command) {
	status, _, err := root.Find([]string{"backup", "status"})
	if err != nil {
		t.Fatal(err)
	}
	help := regexp.MustCompile(`For s3://(.+\n?)+`).FindString(status.Long)
	if help = strings.TrimSpace(help); help == "" {
		t.Fatal("the help of backup status has no paragraph on S3 credentials")
	}
	for _, cmd := range withSubcommands(root) {
		cmd.Long = strings.Replace(cmd.Long, "\n\n"+help, "", 1)
	}
}

// cutGuideText removes the paragraphs of help that the reference does not repeat, and returns the sentences that say where to find them.
func cutGuideText(t *testing.T, root *cobra.Command) map[*cobra.Command]string {
	guides := map[*cobra.Command]string{}
	for _, c := range []struct {
		command, guide string
		paragraphs     []string // their first words
	}{
		{"alarm", "For NOSPACE, see [A disk is full](../troubleshooting.md#a-disk-is-full).",
			[]string{"NOSPACE means"}},
		{"auth", "", []string{"The root user"}},
		{"auth disable", "See [Reset the root password](../authentication.md#reset-the-root-password).",
			[]string{"If the root password"}},
		{"backup run", "See [Backup and restore](../backup-restore.md) and [Encrypted backups in S3](../backup-s3.md).",
			[]string{"The command runs until", "Changes to users", "With --recipient"}},
		{"backup status", "See [Verify a continuous backup](../backup-restore.md#verify-a-continuous-backup) for the output.",
			[]string{"A GAP line"}},
		{"cert", "See [TLS and mTLS](../tls.md).",
			[]string{"First create", "All files are kept", "To renew"}},
		{"check files", "", []string{"If DIR is"}},
		{"completion", "Its `--help` shows how to load the script in each shell.",
			[]string{"To load it in the current", "  bash", "To load it in every", "  bash"}},
		{"compression", "See [Compression](../maintenance.md#compression).",
			[]string{"With compression"}},
		{"compression enable", "**This cannot be undone;** see [Enable compression](../upgrades.md#enable-compression).",
			[]string{"Compression cannot"}},
		{"defrag", "See [Defragmentation](../maintenance.md#defragmentation).",
			[]string{"With --data-dir", "Deleted and overwritten", "In both cases"}},
		{"doctor", "See [Diagnose a cluster](../doctor.md).",
			[]string{"The check covers"}},
		{"drill", "See [Drills](../drills.md) for requirements and safeguards.",
			[]string{"A drill puts load", "The exit code"}},
		{"drill run", "See [Read the report](../drills.md#read-the-report) for the exit codes.",
			[]string{"The exit code"}},
		{"member add", "See [Add a member](../membership.md#add-a-member).",
			[]string{"A QuorumKV member"}},
		{"recover", "Follow [Disaster recovery](../disaster-recovery.md), which explains the choice of a survivor, lost writes, crash loops and fencing.",
			[]string{"With --plan", "The new cluster fences", "Everything on this", "If writes may be lost", "--stop-before-index", "If the state file"}},
		{"snapshot restore", "Follow [Restore a snapshot](../backup-restore.md#restore-a-snapshot) and the later sections of that page.",
			[]string{"Without --initial-cluster", "The new cluster is independent", "The default starting revision", "For a point-in-time"}},
		{"snapshot status", "", []string{"A snapshot that is encrypted"}},
	} {
		cmd, _, err := root.Find(strings.Fields(c.command))
		if err != nil {
			t.Fatal(err)
		}
		for _, start := range c.paragraphs {
			paragraph := regexp.MustCompile(`\n\n` + regexp.QuoteMeta(start) + `.*(\n.+)*`).FindString(cmd.Long)
			if paragraph == "" {
				t.Fatalf("the help of %s has no paragraph that begins with %q", c.command, start)
			}
			cmd.Long = strings.Replace(cmd.Long, paragraph, "", 1)
		}
		guides[cmd] = c.guide
	}
	return guides
}

// shortenDrills moves what all scenarios have in common to the command "drill", and leaves the steps of each scenario to its help.
func shortenDrills(t *testing.T, root *cobra.Command) {
	run, _, err := root.Find([]string{"drill", "run"})
	if err != nil {
		t.Fatal(err)
	}
	parent := run.Parent()
	parent.Long += "\n\n`quorumctl drill NAME` is short for `quorumctl drill run NAME`, and has the same flags. Its `--help` describes the faults in detail."
	for _, s := range drill.Scenarios() {
		cmd, _, err := parent.Find([]string{s.Name})
		if err != nil || cmd == parent {
			t.Fatalf("the scenario %s has no command: %v", s.Name, err)
		}
		cmd.Long = strings.ToUpper(s.Short[:1]) + s.Short[1:] + "."
		if s.NeedsProcesses {
			cmd.Long += " It needs --local."
		}
		cmd.Long += "\n\n- Passing proves: " + s.Proves + "\n- It does not prove: " + s.NotProved + "\n- Thresholds: " + strings.Join(s.Marks, "; ") + "."
		cmd.Example = ""
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if shared := run.Flags().Lookup(f.Name); shared != nil && shared.Usage == f.Usage {
				f.Hidden = true
			}
		})
	}
}
