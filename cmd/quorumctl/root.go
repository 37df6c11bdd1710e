package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/auth"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/backups"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/cert"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/check"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/cluster"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/diagnose"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/kv"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/locks"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/mirror"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/recovery"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/snapshots"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/top"
	"github.com/quorumkv/quorumkv/internal/cli/usage"
)

// section is a heading of `quorumctl help` with the commands below it.
type section struct {
	id, title string
	commands  []*cobra.Command
}

// sections returns the commands that the help lists.
func (a *app) sections() []section {
	return []section{
		{"kv", "Keys and values:", kv.Commands(a.Run)},
		{"cluster", "Cluster:", append(append(cluster.Commands(a.Run), diagnose.Commands(a.Run)...), top.NewStatus(a.Run), top.New(a.Run),
			snapshots.New(a.Run), backups.New(a.Run), drills.New(a.Run, a.drills), recovery.New(a.Run), cert.New(a.Run))},
		{"auth", "Users and permissions:", auth.Commands(a.Run)},
		{"concurrency", "Locks and elections:", locks.Commands(a.Run)},
		{"utility", "Utilities:", []*cobra.Command{
			mirror.New(a.Run), check.New(a.Run, a.loads), a.newVersion(), a.newCompletion(), a.newOptions(),
		}},
	}
}

func (a *app) newRoot() *cobra.Command {
	root := a.NewRoot()
	root.Short = "Command-line client for QuorumKV and other servers of the etcd v3 API"
	root.Long = `quorumctl is the command-line client for QuorumKV and other servers of the etcd v3 API.

It accepts etcdctl's commands and flags, and prints the same output. Every global flag can also be set with an
environment variable, QUORUMCTL_<FLAG> or ETCDCTL_<FLAG>, for example QUORUMCTL_ENDPOINTS.`
	root.Example = `  quorumctl put greeting hello
  quorumctl get greeting
  quorumctl endpoint status --cluster -w table`
	root.SetVersionTemplate(a.versionText())

	for _, s := range a.sections() {
		root.AddGroup(&cobra.Group{ID: s.id, Title: s.title})
		for _, cmd := range s.commands {
			cmd.GroupID = s.id
			root.AddCommand(cmd)
		}
	}
	root.SetHelpCommandGroupID("utility")
	root.AddCommand(newClaimVolume(), newLinkEtcdNames(), newContainerHealth(a.Run))

	usage.Tidy(root)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		fmt.Fprintln(cmd.OutOrStdout(), "\nUse \"quorumctl options\" to list the global flags.")
	})
	return root
}
