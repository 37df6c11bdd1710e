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
	observerPromoted         scenario = "an observer is promoted"
	observerRecovered        scenario = "an observer is promoted with recover"
	onlyJoinerFences         scenario = "the old site returns, and reaches only a member that joined after the promotion"
	forcedAgain              scenario = "the old site returns after a second recovery with --force-new-cluster"
	observerForced           scenario = "an observer is promoted with --force-new-cluster"
)

// Bug is a fault that edits bring into a program, in most cases by reverting its fix. The edits are applied at build time only: see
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
	{
		// The old site keeps acknowledging writes after `quorumctl recover`.
		Name: "recover-without-fence", Command: QuorumctlCommand, Check: OneCluster, scenario: observerRecovered,
		Edits: []mutant.Edit{{
			File: "storage/recovery/fence.go",
			Old:  "if len(fence.Clusters) == 0 {",
			New:  "if !surveyed {",
		}},
	},
	{
		// Starting a recovered directory stops a healthy cluster.
		Name: "pending-fence-is-active", Command: ServerCommand, Check: Available, scenario: observerRecovered,
		Edits: []mutant.Edit{{
			File: "internal/takeover/fence.go",
			Old:  "case stored.Pending == nil:",
			New:  "case true:",
		}},
	},
	{
		// Only the promoted member fences.
		Name: "joiner-drops-fence", Command: ServerCommand, Check: OneCluster, scenario: onlyJoinerFences,
		Edits: []mutant.Edit{{
			File: "internal/takeover/fence.go",
			Old:  "return Fence{Clusters: clusters, changed: len(clusters) > 0}",
			New:  "return Fence{}",
		}},
	},
	{
		// A recovery fences only the latest cluster.
		Name: "second-recovery-drops-fence", Command: ServerCommand, Check: OneCluster, scenario: forcedAgain,
		Edits: []mutant.Edit{{
			File: "storage/recovery/fence.go",
			Old:  "append(slices.Clone(fence.Clusters), former.ClusterID)",
			New:  "[]uint64{former.ClusterID}",
		}},
	},
	{
		// A promoted observer issues the revisions of lost writes again.
		Name: "revision-not-raised", Command: ServerCommand, Check: Revisions, scenario: observerForced,
		Edits: []mutant.Edit{{
			File: "storage/recovery/run.go",
			Old:  "m.BeginAt(o.Revision)",
			New:  "m.BeginAt(s.plan.Revision)",
		}},
	},
	{
		// A promoted observer raises its revision, but watches resume across the gap.
		Name: "history-not-compacted", Command: ServerCommand, Check: Resync, scenario: observerForced,
		Edits: []mutant.Edit{{
			File: "storage/apply/adopt.go",
			Old:  "if revision == m.kv.CompactRevision() {",
			New:  "if revision == m.kv.CompactRevision() || m.index != adoptedIndex {",
		}},
	},
	{
		// The older of two observers can be promoted.
		Name: "comparison-ignores-observers", Command: ServerCommand, Check: Data, scenario: observerPromoted,
		Edits: []mutant.Edit{{
			File: "internal/takeover/survey.go",
			Old:  "a.GetCommit() > commit {",
			New:  "a.GetCommit() > commit && !a.GetLearner() {",
		}},
	},
}

// ShowsAt returns the number of the step of a plan at which the bug must be found, or -1.
func (b Bug) ShowsAt(p Plan) int {
	return slices.IndexFunc(p.steps, func(s step) bool { return slices.Contains(s.scenarios, b.scenario) })
}
