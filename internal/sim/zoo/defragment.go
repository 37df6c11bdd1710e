package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// defragmentBugs are about shrinking the state file of a running member.
var defragmentBugs = []Bug{
	{
		Name: "defrag-deletion-skipped",
		What: "A deletion does not reach the copy, which keeps a row that it had already copied.",
		Edits: []mutant.Edit{{
			File: "storage/backend/defragment.go",
			Old:  "	f.fail(f.spare.update(b.apply))\n",
			New: `	var puts Batch
	for _, o := range b.ops {
		if !o.delete {
			puts.ops = append(puts.ops, o)
		}
	}
	f.fail(f.spare.update(puts.apply))
`,
		}},
		Test: &mutant.Test{Package: "storage/backend", Run: "TestDefragmentBesideCommits"},
	},
	{
		Name: "defrag-last-row-skipped",
		What: "The copy of a bucket ends before its last key instead of after it. The simulator reports the failed comparison.",
		Edits: []mutant.Edit{{
			File: "storage/backend/defragment_rows.go",
			Old:  "bytes.Compare(key, s.last) <= 0",
			New:  "bytes.Compare(key, s.last) < 0",
		}},
	},
	{
		Name: "defrag-switch-before-sync",
		What: "CURRENT names the copy before its last commits are synced: a power cut loses them, or corrupts the file.",
		Edits: []mutant.Edit{{
			File: "storage/backend/defragment.go",
			Old:  "	if err := f.syncCopy(false); err != nil || !f.pass.done() {\n		return err\n	}\n",
			New:  "	if !f.pass.done() {\n		return f.syncCopy(false)\n	}\n",
		}},
		Test: &mutant.Test{Package: "storage/backend", Run: "TestCrashImagesOfTheSwitch"},
	},
	{
		Name: "defrag-closed-under-reader",
		What: "The old file is truncated and closed while a read that began before the switch still uses it.",
		Edits: []mutant.Edit{{
			File: "storage/backend/handle.go",
			Old:  "d.retired.readers > 0",
			New:  "d.retired.readers < 0",
		}},
		Test: &mutant.Test{Package: "storage/backend", Run: "TestReadersKeepTheOriginal"},
	},
	{
		Name: "defrag-escapes-quarantine",
		What: "The switch makes a copy of a quarantined state current, and a restart serves the diverged state.",
		Edits: []mutant.Edit{{
			File: "storage/backend/defragment.go",
			Old:  "f.original.refuseCondemned(nil)",
			New:  "f.made.refuseCondemned(nil)",
		}},
		Test: &mutant.Test{Package: "storage/backend", Run: "TestCopyDoesNotEscapeAQuarantine"},
	},
}
