package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// deleteBugs are about requests that delete very many keys.
var deleteBugs = []Bug{
	{
		Name: "deletions-unpacked",
		What: "Every deletion is an event of its own in the overlay: a large delete takes more memory than its estimate.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/txn.go",
			Old:  "	if t.changes < min(unpackedChanges, s.recent.Rows) {\n",
			New:  "	if t.changes >= 0 {\n",
		}},
		Test: &mutant.Test{Package: "storage/apply", Run: "^TestDeletionsFitTheirEstimate$"},
	},
	{
		Name: "packed-deletion-wrong-lease",
		What: "A packed deletion names another lease than its key had: the key stays attached to its lease.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/overlay.go",
			Old:  "	p.lastLease = prevLease\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "storage/mvcc", Run: "^TestPackedDeletionsEqualUnpacked$"},
	},
	{
		Name: "delete-counted-before-its-wait",
		What: "A delete that waited for another one is not counted again: its range may have outgrown the memory by then.",
		Edits: []mutant.Edit{{
			File: "server/internal/limits/deletes.go",
			Old:  "		held, v = want, view()\n",
			New:  "		held = want\n",
		}},
		Test: &mutant.Test{Package: "server/internal/limits", Run: "^TestLargeDeletesTakeTurns$"},
	},
	{
		Name: "deletes-share-a-flush",
		What: "A member that replays its WAL applies all large deletes before it flushes one, and runs out of memory at every start.",
		Edits: []mutant.Edit{{
			File: "raftnode/deferral.go",
			Old:  "	if n.flush.noSpace {\n",
			New:  "	if n != nil {\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestReplayFlushesBetweenLargeDeletes$"},
	},
	{
		Name: "deferred-entries-overtaken",
		What: "Entries that are queued behind a deferred delete are applied before it: the member fails on the gap.",
		Edits: []mutant.Edit{{
			File: "raftnode/deferral.go",
			Old:  "d.stoppedRounds = round + 1",
			New:  "d.stoppedRounds = round",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLargeDeletesWaitForTheFlush$"},
	},
}
