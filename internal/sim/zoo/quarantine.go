package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// quarantineBugs make a member give up a sound state file, or keep a corrupt one.
var quarantineBugs = []Bug{
	{
		Name: "quarantine-unverified",
		What: "A reader's report quarantines the state file without a check: a bug that strikes every member takes the cluster down.",
		Edits: []mutant.Edit{{
			File: "raftnode/stateloss.go",
			Old:  "{ n.verifier.report(why) }",
			New:  "{ n.loseState(why, true) }",
		}},
	},
	{
		Name: "quarantine-never-ends",
		What: "A start trusts the quarantine marker of an earlier process: a cluster that was quarantined by mistake stays down.",
		Edits: []mutant.Edit{{
			File: "raftnode/openstate.go",
			Old:  "return apply.Recheckable(reason)",
			New:  "return false",
		}},
	},
	{
		Name: "quarantine-of-diverged-ends",
		What: "A start uses a diverged state file again, because its checksums are correct.",
		Edits: []mutant.Edit{{
			File: "storage/apply/verify.go",
			Old:  "!strings.Contains(reason, divergedText)",
			New:  "true || strings.Contains(reason, divergedText)",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/quarantine_diverged"},
	},
	{
		Name: "check-skips-rows",
		What: "The check of a state file does not read the rows, so it never confirms a corrupt value and the member keeps the file.",
		Edits: []mutant.Edit{{
			File: "storage/apply/verify.go",
			Old:  "	return mvcc.Verify(db)\n",
			New:  "	_ = mvcc.Verify\n	return nil\n",
		}},
	},
	{
		Name: "panic-is-corruption",
		What: "Every panic inside a read transaction counts as corruption, also one in our own code.",
		Edits: []mutant.Edit{{
			File: "storage/backend/guard.go",
			Old:  "!fault && !raisedInBolt() {",
			New:  "!fault && !raisedInBolt() && false {",
		}},
		Test: &mutant.Test{Package: "storage/backend", Run: "TestPanicsOfBolt"},
	},
	{
		Name: "suspect-waits-for-every-peer",
		What: "A member with a suspect state file asks every peer twice before it tries the file, however many have no state.",
		Edits: []mutant.Edit{{
			File: "raftnode/stateloss.go",
			Old:  " || n.env.Clock.Now()-n.lost.since >= suspectPeers*n.cfg.questions(restorePatience))",
			New:  ")",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/repair_suspect_many"},
	},
}
