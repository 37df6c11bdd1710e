package snapshots

import (
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// restoreMember needs package takeover, which is part of the server and does not build on Windows.
func restoreMember(*program.Run, restoreFlags, string) error {
	return exit.Errorf(exit.Failure, "restoring one member at a time is not supported on Windows").
		Hint("run the command on the member's machine, or restore all members at once with `quorumctl snapshot restore`")
}
