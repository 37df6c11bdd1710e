// Package backups has the command backup, which keeps a continuous backup: every revision, shortly after it was written.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package backups

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// New returns the command backup.
func New(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "backup <subcommand>",
		Short: "Run or inspect a continuous backup",
		Long: "Run or inspect a continuous backup. A continuous backup saves every revision shortly after it is written, so that\n" +
			"`quorumctl snapshot restore` can do a point-in-time restore.\n\n" +
			"For hourly or daily backups, `quorumctl snapshot save` is enough.",
		Example: `  quorumctl backup run --to backups
  quorumctl backup status backups`,
	}, newRun(run), newStatus(run))
}
