package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// takeoverBugs break the takeover from etcd, which has a simulation of its own.
var takeoverBugs = []Bug{
	{
		Name: "takeover-longest-log-wins",
		What: "The voter with the longest log wins a takeover, although a shorter one has a later term and committed entries.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/agreement.go",
			Old:  "cmp.Compare(a.Last.Term, b.Last.Term), ",
			New:  "",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-follows-a-stale-decision",
		What: "A member follows a decision although etcd has written to it since its offer. etcd's acknowledged writes are lost.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/agreement.go",
			Old:  "case offered.Incarnation == own.Incarnation && offered.sameData(own):",
			New:  "case offered.MemberID == own.MemberID:",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-keeps-a-stale-offer",
		What: "A member that went back to etcd offers, and converts, what it had before.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/attempt.go",
			Old:  "if stored != nil && stored.sameData(a.offer) {",
			New:  "if stored != nil {",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-ignores-diverged-keys",
		What: "Members whose keys differ at the same revision switch, and the winner's keys overwrite the others'.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/content.go",
			Old:  "ok && other != hash {",
			New:  "ok && other != hash && false {",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-requires-equal-indexes",
		What: "Healthy members that stopped at different indexes are refused as diverged.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/content.go",
			Old:  "if b.Revision < a.Revision ||",
			New:  "if b.Revision != a.Revision ||",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-leads-unconfirmed",
		What: "The winner switches although the other members cannot reach it, so that neither program serves.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/attempt.go",
			Old:  `if r.Waiting != "" && !slices.Equal(`,
			New:  `if r.Waiting == "" && !slices.Equal(`,
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-accepts-without-space",
		What: "A member accepts the offers although it has no space for the winner's data.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/attempt.go",
			Old:  "a.source.checkSpace(r.Bytes); err != nil {",
			New:  "a.source.checkSpace(r.Bytes); err != nil && false {",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestAgreementSimulation"},
	},
	{
		Name: "takeover-failed-switch-not-undone",
		What: "An error in the middle of the switch leaves a directory on which etcd cannot start.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/attempt.go",
			Old:  "_, undoErr := a.undo()",
			New:  "var undoErr error",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestErrorDuringTheSwitch"},
	},
	{
		Name: "takeover-moves-newest-wal-first",
		What: "An etcd that starts during the switch serves without its latest writes.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/switch.go",
			Old:  "f.walBackup, isWALFile, oldestFirst",
			New:  "f.walBackup, isWALFile, newestFirst",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestCrashDuringTheSwitch"},
	},
	{
		Name: "takeover-link-not-synced",
		What: "etcd's file is removed before its new name is durable, so a power cut loses it.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/switch.go",
			Old:  "\treturn files.SyncDir(path.Dir(newName))\n}\n\n// rename",
			New:  "\treturn nil\n}\n\n// rename",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestCrashDuringTheSwitch"},
	},
	{
		Name: "takeover-deletes-a-restored-state",
		What: "A restored member deletes its only state before it has switched to the winner's cluster.",
		Edits: []mutant.Edit{{
			File: "internal/takeover/attempt.go",
			Old:  "rename(a.work, datadir.State, unusedState)",
			New:  "env.RemoveAll(a.work, datadir.State)",
		}},
		Test: &mutant.Test{Package: "internal/takeover", Run: "TestCrashAfterARestore"},
	},
}
