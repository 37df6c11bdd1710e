package snapshots

import (
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// restoreMember fails: there is no server for Windows.
func restoreMember(*program.Run, restoreFlags, *pflag.FlagSet, string) error { return errOnWindows() }
