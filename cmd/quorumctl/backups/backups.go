// Package backups has the command backup, which keeps a continuous backup: every revision, a second or two after it was written.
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
		Short: "Keep a backup of every revision, as it is written",
		Long: "Keep a backup of every revision, as it is written.\n\nFor one file every hour or every day, `quorumctl snapshot save` is " +
			"enough.",
		Example: `  quorumctl backup run --to backups
  quorumctl backup status backups`,
	}, newRun(run), newStatus(run))
}
