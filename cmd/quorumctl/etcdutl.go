package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/cluster"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/snapshots"
	"github.com/quorumkv/quorumkv/internal/cli/usage"
)

// newEtcdutlRoot returns the commands that the program has under the name etcdutl.
func (a *app) newEtcdutlRoot() *cobra.Command {
	root := a.NewEtcdutlRoot()
	root.Short = "Work with snapshot files and the data directories of stopped members"
	root.Long = `This is QuorumKV's quorumctl under the name etcdutl. It accepts the commands and flags of etcd's etcdutl, and works
with snapshot files and with the data directories of stopped QuorumKV members. It contacts no server.`
	root.Example = `  etcdutl snapshot status backup.db
  etcdutl snapshot restore backup.db --data-dir /var/lib/etcd`
	root.SetVersionTemplate(a.versionText())
	root.AddCommand(snapshots.EtcdutlCommands(a.Run)...)
	root.AddCommand(cluster.NewEtcdutlDefrag(a.Run), &cobra.Command{
		Use:               "version",
		Short:             "Show the etcd version that this program implements",
		Long:              "Show the etcd version that this program implements. `etcdutl --version` shows the version of QuorumKV.",
		ValidArgsFunction: cobra.NoFileCompletions,
		Run: func(*cobra.Command, []string) {
			fmt.Fprint(a.Stdout, a.etcdVersionText())
		},
	})
	usage.Tidy(root)
	return root
}
