// Package locks has the commands lock and elect. Both hold a key that belongs to a lease, see claim.go.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package locks

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{newLock(run), newElect(run)}
}
