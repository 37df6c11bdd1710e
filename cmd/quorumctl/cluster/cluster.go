// Package cluster has the commands that look at members of a cluster and direct them.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{newEndpoint(run), newMember(run), newMoveLeader(run), newAlarm(run),
		newDefrag(run), newCompression(run), newDowngrade(run)}
}
