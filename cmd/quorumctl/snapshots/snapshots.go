// Package snapshots has the command snapshot: the state of a cluster in a file.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package snapshots

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// New returns the command snapshot.
func New(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "snapshot <subcommand>",
		Short: "Save, verify and restore snapshots",
		Example: `  quorumctl snapshot save backup.db
  quorumctl snapshot since backup.db
  quorumctl snapshot restore backup.db --data-dir restored`,
	}, newSave(run), newRestore(run), newStatus(run), newSince(run))
}
