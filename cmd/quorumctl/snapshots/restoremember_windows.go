package snapshots

import (
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// restoreMember needs package takeover, which is part of the server and does not build on Windows.
func restoreMember(*program.Run, restoreFlags, *pflag.FlagSet, string) error { return errOnWindows() }
