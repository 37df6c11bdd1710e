package settings

import (
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// gates are etcd's feature gates. All but one ask for what happens anyway, or for nothing that a client could see.
var gates = []string{
	"AllAlpha", "AllBeta", "CompactHashCheck", "FastLeaseKeepAlive", "InitialCorruptCheck", "LeaseCheckpoint",
	"LeaseCheckpointPersist", "PriorityRequest", gateLocalAddress, "StopGRPCServiceOnDefrag", "TxnModeWriteWithSharedBuffer",
}

const gateLocalAddress = "SetMemberLocalAddr"

// judgeGates takes NAME=true,NAME=false.
func judgeGates(l *loader, g given) {
	for _, word := range values.List(g.text) {
		name, value, _ := strings.Cut(word, "=")
		on, err := values.Switch(value)
		switch {
		case !slices.Contains(gates, name):
			l.wrong("%s: unknown feature gate %q%s", g.where, name, spelling.Suggest(name, gates, "%s"))
		case err != nil:
			l.wrong("%s: %q: %w", g.where, word, err)
		case on && name == gateLocalAddress:
			l.wrong("%s: %s is not supported: remove it; the routing table determines the source address of peer connections",
				g.where, name)
		}
	}
}
