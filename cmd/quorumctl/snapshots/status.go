package snapshots

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const statusHelp = `Verify the SHA-256 checksum of a snapshot file, and show a summary of its content.

The columns of the simple format are: hash of the content, revision, number of keys, size, and etcd storage version.
The version is empty for snapshots of QuorumKV and of etcd before 3.6.`

func newStatus(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:   "status <file>",
		Short: "Verify a snapshot file and show a summary",
		Long:  statusHelp,
		Example: `  quorumctl snapshot status backup.db
  quorumctl snapshot status backup.db -w table`,
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := argument(cmd, args)
			if err != nil {
				return err
			}
			printer, err := program.OpenPrinter(run, cmd, output.NewSnapshots)
			if err != nil {
				return err
			}
			return showStatus(run, printer, name)
		},
	}
}

func showStatus(run *program.Run, printer output.Snapshots, name string) error {
	late := run.WarnWhenLate("still waiting for disk I/O on %s", name)
	defer late.Stop()
	source, err := openIntact(context.Background(), run, late, name)
	if err != nil {
		return err
	}
	defer source.Close()
	status, err := source.Status()
	if err != nil {
		return explain(name, err)
	}
	if source.Unverified != nil {
		run.Warnf("%s: %v, so its integrity cannot be verified", name, source.Unverified)
	}
	return printer.SnapshotStatus(output.SnapshotStatus(status))
}
