package lifecycle

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/dev/mutant"
)

// scenario is a combination of steps in which a planted bug shows.
type scenario string

const (
	wipedFirstMember         scenario = "the first member of a grown cluster loses its disk"
	restoredCluster          scenario = "a cluster starts from a default restore"
	usersChangedDuringBackup scenario = "a continuous backup is restored after users have changed"
	revokedFollower          scenario = "the certificate of a follower is revoked"
)

// Bug is a fault of the previous release, brought back by edits that revert its fix. The edits are applied at build time only: see
// package mutant.
type Bug struct {
	Name string
	// Command is the program that has the bug.
	Command string
	Edits   []mutant.Edit
	// Check must fail at the first step that completes the scenario.
	Check    Check
	scenario scenario
}

// The values of Bug.Command.
const (
	ServerCommand    = "cmd/quorumkv"
	QuorumctlCommand = "cmd/quorumctl"
)

// Bugs are the planted bugs.
var Bugs = []Bug{
	{
		// A member that starts on an empty directory ignores callers that it does not know, although they expect its old data.
		Name: "wiped-first-member", Command: ServerCommand, Check: OneCluster, scenario: wipedFirstMember,
		Edits: []mutant.Edit{{
			File: "server/internal/bootstrap/guard.go",
			Old:  "func (g *Guard) dialedHere(c transport.Caller) bool {\n",
			New:  "func (g *Guard) dialedHere(c transport.Caller) bool {\n\tif g.bootstrapped {\n\t\treturn false\n\t}\n",
		}},
	},
	{
		// A watch takes a compact revision without rows for corruption. A restore creates such a revision.
		Name: "restored-cluster-watch", Command: ServerCommand, Check: Watchable, scenario: restoredCluster,
		Edits: []mutant.Edit{{
			File: "storage/mvcc/events.go",
			Old:  "return expected.Sub > 0 || expected.Main == v.compact",
			New:  "return expected.Sub > 0",
		}},
	},
	{
		// A restore of a continuous backup has the users of the backup's first snapshot.
		Name: "missing-users", Command: QuorumctlCommand, Check: Users, scenario: usersChangedDuringBackup,
		Edits: []mutant.Edit{{
			File: "cmd/quorumctl/snapshots/restore.go",
			Old:  "opened, options.Later, options.Auth = chain.base, chain.later, chain.auth",
			New:  "opened, options.Later = chain.base, chain.later",
		}},
	},
	{
		// A new CRL closes the connections that a member has accepted, but not those that it has dialed.
		Name: "revoked-follower", Command: ServerCommand, Check: Revocation, scenario: revokedFollower,
		Edits: []mutant.Edit{{
			File: "transport/dial.go",
			Old:  "revocable.Credentials(d.tls(a.host()), d.revocations)",
			New:  "revocable.Credentials(d.tls(a.host()), nil)",
		}},
	},
}

// ShowsAt returns the number of the step of a plan at which the bug must be found, or -1.
func (b Bug) ShowsAt(p Plan) int {
	return slices.IndexFunc(p.steps, func(s step) bool { return slices.Contains(s.scenarios, b.scenario) })
}
