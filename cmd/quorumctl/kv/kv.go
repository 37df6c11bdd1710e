// Package kv has the commands that read, write and watch keys, and those for leases.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package kv

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{
		newPut(run), newGet(run), newDel(run), newTxn(run), newCompaction(run), newWatch(run), newLease(run),
	}
}
