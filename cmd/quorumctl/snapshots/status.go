package snapshots

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/storage/convert"
)

const statusHelp = `Read a snapshot file, verify its SHA-256 and say what is in it.

The columns of the simple format are: hash of the whole content, revision, number of keys, size, and the version of etcd
whose format it has, which is empty for files of QuorumKV and of etcd before 3.6.`

func newStatus(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:   "status <file>",
		Short: "Verify a snapshot file, and say what is in it",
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
	late := run.WarnWhenLate("still waiting for the disk of %s", name)
	defer late.Stop()
	source, err := openFile(context.Background(), run, late, name, true)
	if err != nil {
		return err
	}
	defer source.Close()
	if errors.Is(source.Unverified, convert.ErrWrongSum) {
		return explain(name, source.Unverified)
	}
	status, err := source.Status()
	if err != nil {
		return explain(name, err)
	}
	if source.Unverified != nil {
		run.Warnf("%s: %v, so nothing proves that it is whole", name, source.Unverified)
	}
	return printer.SnapshotStatus(output.SnapshotStatus(status))
}
