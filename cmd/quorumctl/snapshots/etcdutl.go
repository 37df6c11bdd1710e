package snapshots

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const etcdutlRestoreHelp = `Create the data directory of one member from a snapshot file of QuorumKV or etcd 3.4 to 3.7.

Run the command once for each member, with the same file, --initial-cluster, --initial-cluster-token and
--bump-revision. Then start all members. The cluster serves clients once every member of --initial-cluster has started.

Unlike with etcd's etcdutl, the default is --bump-revision 1000000000 --mark-compacted, so that clients which have seen
later revisions notice the restore. --exact-revisions or --bump-revision 0 keeps the snapshot's revision and history.`

// EtcdutlCommands returns the commands for snapshot files that the program has under the name etcdutl.
func EtcdutlCommands(run *program.Run) []*cobra.Command {
	status := newStatus(run)
	status.Example = strings.ReplaceAll(status.Example, "quorumctl", program.Etcdutl)
	snapshot := program.Group(&cobra.Command{Use: "snapshot <subcommand>", Short: "Verify and restore snapshots"},
		newEtcdutlRestore(run), status)
	return []*cobra.Command{snapshot, newHashKV(run)}
}

func newEtcdutlRestore(run *program.Run) *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore <file> --data-dir <directory> [options]",
		Short: "Restore one member from a snapshot",
		Long:  etcdutlRestoreHelp,
		Example: `  etcdutl snapshot restore backup.db --data-dir restored
  etcdutl snapshot restore backup.db --data-dir /var/lib/etcd --name n1 --initial-advertise-peer-urls http://a:2380 \
    --initial-cluster n1=http://a:2380,n2=http://b:2380,n3=http://c:2380`,
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := argument(cmd, args)
			if err != nil {
				return err
			}
			return restoreMember(run, f, cmd.Flags(), file)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dataDir, "data-dir", "", "directory to restore into; it must be new or empty (default: NAME.etcd)")
	flags.StringVar(&f.name, "name", defaultName, "name of this member")
	flags.StringVar(&f.cluster, "initial-cluster", defaultName+"="+defaultPeerURL, "members of the new cluster, as NAME=PEER-URL,...")
	flags.StringVar(&f.token, "initial-cluster-token", defaultToken, "token from which, with the peer URLs, the member IDs are derived")
	flags.StringVar(&f.peerURLs, "initial-advertise-peer-urls", defaultPeerURL, "peer URLs of this member, as in --initial-cluster")
	flags.BoolVar(&f.skipHashCheck, "skip-hash-check", false, skipHashCheckUsage)
	flags.Uint64Var(&f.bump, "bump-revision", 0, "start this many revisions above the snapshot's revision, instead of 1000000000; "+
		"requires --mark-compacted")
	flags.BoolVar(&f.exact, "exact-revisions", false, exactUsage)
	flags.BoolVar(&f.markCompacted, "mark-compacted", false, "compact the history up to the new revision; requires --bump-revision")
	flags.StringVar(&f.walDir, "wal-dir", "", "the server's --wal-dir; it must be new or empty, and is filled at the first start")
	flags.Uint64("initial-memory-map-size", 0, "ignored")
	f.location = location.ReadFlags(cmd, besideDataDir)
	return cmd
}
