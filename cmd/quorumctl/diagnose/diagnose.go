// Package diagnose has the commands that lead from a symptom to its cause.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package diagnose

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{newUsage(run), newDoctor(run)}
}
