package snapshots

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const statusHelp = `Verify the SHA-256 checksum of a snapshot file, and show a summary of its content.

The columns of the simple format are: hash of the content, revision, number of keys, size, and etcd storage version.
The version is empty for snapshots of QuorumKV and of etcd before 3.6.

A snapshot that is encrypted or in a bucket is copied to --temp-dir first.

` + location.BucketHelp

func newStatus(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status <file>",
		Short: "Verify a snapshot file and show a summary",
		Long:  statusHelp,
		Example: `  quorumctl snapshot status backup.db
  quorumctl snapshot status backup.db -w table`,
	}
	flags := location.ReadFlags(cmd, "TMPDIR")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		name, err := argument(cmd, args)
		if err != nil {
			return err
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewSnapshots)
		if err != nil {
			return err
		}
		fetch, err := newFetcher(run, flags, "")
		if err != nil {
			return err
		}
		defer fetch.close(&err)
		return showStatus(run, printer, fetch, name)
	}
	return cmd
}

func showStatus(run *program.Run, printer output.Snapshots, fetch *fetcher, name string) error {
	in, err := fetch.snapshot(name)
	if err != nil {
		return err
	}
	late := run.WarnWhenLate("still waiting for disk I/O on %s", name)
	defer late.Stop()
	source, err := openIntact(fetch.context(), run, late, in)
	if err != nil {
		return err
	}
	defer source.Close()
	status, err := source.Status()
	if err != nil {
		return explain(in, err)
	}
	if source.Unverified != nil {
		run.Warnf("%s: %v, so its integrity cannot be verified", name, source.Unverified)
	}
	return printer.SnapshotStatus(output.SnapshotStatus(status))
}
