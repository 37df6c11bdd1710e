package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// restoreBugs are about clusters that are made from a snapshot.
var restoreBugs = []Bug{
	{
		Name: "first-revision-needs-a-row",
		What: "A watch from the first revision of a restored cluster, which has no change, fails as if the state file were corrupt.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/events.go",
			Old:  "expected.Sub > 0 || expected.Main == v.compact",
			New:  "expected.Sub > 0",
		}},
	},
	{
		Name: "restored-log-begins-empty",
		What: "The log of a restored member begins where that of a new cluster does: when the member loses its state, it starts as " +
			"an empty store.",
		Edits: []mutant.Edit{{
			File: "storage/apply/adopt.go",
			Old:  "const adoptedIndex, adoptedTerm = 2, 1",
			New:  "const adoptedIndex, adoptedTerm = 1, 1",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestRestoredAlone"},
	},
	{
		Name: "restored-compaction-left-over",
		What: "A restore leaves the compaction of its state to the members: who takes their snapshot to etcd meanwhile gets an old " +
			"revision, which is given out again.",
		Edits: []mutant.Edit{{
			File: "storage/convert/found.go",
			Old:  "	if err := compact(m, o); err != nil {\n		return base, err\n	}\n",
			New:  "",
		}, {
			File: "storage/convert/found.go",
			Old:  "func compact(m *apply.Machine, o Options) error {",
			New:  "var _ = compact\n\nfunc compact(m *apply.Machine, o Options) error {",
		}},
		Test: &mutant.Test{Package: "storage/convert", Run: "TestHistories"},
	},
	{
		Name: "restored-revision-from-newest-row",
		What: "The revision of a snapshot is that of its newest row, also if everything up to a higher one is compacted: revisions are " +
			"given out twice.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/import.go",
			Old:  "revision: max(firstRevision, i.newest, compact), compact: compact,",
			New:  "revision: max(firstRevision, i.newest), compact: min(compact, i.newest),",
		}},
		Test: &mutant.Test{Package: "storage/convert", Run: "TestOddFiles"},
	},
}
