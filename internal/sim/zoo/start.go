package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

var everyDecision = &mutant.Test{Package: "server/internal/bootstrap", Run: "^TestEveryDecision$"}

// startBugs break the start of a member, which the simulator does not run.
var startBugs = []Bug{
	{
		Name:  "start-applies-checkpoints-again",
		What:  "etcd's lease checkpoints are applied to a later snapshot too, and shorten leases that have been renewed.",
		Edits: []mutant.Edit{{File: "raftnode/leases/table.go", Old: "\tl.checkpoints = nil\n", New: ""}},
		Test:  &mutant.Test{Package: "raftnode/leases", Run: "^TestCheckpointsApplyOnce$"},
	},
	{
		Name:  "start-bootstraps-above-data",
		What:  "With --initial-cluster-state auto, a member bootstraps an empty cluster above a directory that has its data.",
		Edits: []mutant.Edit{{File: "server/internal/bootstrap/decide.go", Old: "mayBootstrap && misplaced == nil", New: "mayBootstrap"}},
		Test:  everyDecision,
	},
	{
		Name:  "start-bootstraps-beside-etcd",
		What:  "Members with a wrong --data-dir bootstrap an empty cluster beside a member that has etcd's data.",
		Edits: []mutant.Edit{{File: "server/internal/bootstrap/decide.go", Old: "len(*e.Etcd) > 0", New: "len(*e.Etcd) > 1"}},
		Test:  everyDecision,
	},
	{
		Name:  "start-restored-beside-its-cluster",
		What:  "A restored single member serves although the cluster that its flags name is running.",
		Edits: []mutant.Edit{{File: "server/internal/bootstrap/restart.go", Old: " || c.NeverRan ||", New: " ||"}},
		Test:  everyDecision,
	},
	{
		Name: "start-ignores-callers-with-another-name",
		What: "A server without flags serves an empty store at the address of a killed member.",
		Edits: []mutant.Edit{{
			File: "server/internal/bootstrap/guardrules.go", Old: "return c.predates && c.hasLeader\n", New: "return c.predates && c.hasLeader && c.sameName\n",
		}},
		Test: &mutant.Test{Package: "server/internal/bootstrap", Run: "^TestEveryCall$"},
	},
}
