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
	{
		Name: "restore-keeps-history",
		What: "The replay of a chain compacts only at its end: each member needs room for the whole history.",
		Edits: []mutant.Edit{{
			File: "storage/convert/repeat.go",
			Old:  "	m.BeginAt(m.Revision())\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "storage/convert", Run: "TestLaterIsCompacted"},
	},
	{
		Name: "exact-restore-compacts",
		What: "The replay of a chain compacts although --exact-revisions asks for the history.",
		Edits: []mutant.Edit{{
			File: "storage/convert/repeat.go",
			Old:  "	if o.Revisions.Exact {",
			New:  "	if o.Revisions.Exact && o.Later == nil {",
		}},
		Test: &mutant.Test{Package: "storage/convert", Run: "TestLaterIsCompacted"},
	},
	{
		Name: "stream-misses-late-check",
		What: "A restore by time does not look for checks in later segments: it omits revisions that were written before that time.",
		Edits: []mutant.Edit{{
			File: "storage/chain/stream.go",
			Old:  ".Answered.After(t)) && s.take();",
			New:  ".Answered.After(t)) && t.IsZero();",
		}},
		Test: &mutant.Test{Package: "storage/chain", Run: "TestStreamRestoresAsFilesDo"},
	},
	{
		Name: "stream-misses-late-users",
		What: "A restore stops reading before the users of its restore point are saved: it has older users.",
		Edits: []mutant.Edit{{
			File: "storage/chain/stream.go",
			Old:  "< checks[i].Auth.Revision && skip()",
			New:  "< 1 && skip()",
		}},
		Test: &mutant.Test{Package: "storage/chain", Run: "TestStreamRestoresAsFilesDo"},
	},
	{
		Name: "stream-reads-everything",
		What: "A restore to an early point downloads the whole chain.",
		Edits: []mutant.Edit{{
			File: "storage/chain/stream.go",
			Old:  "isAfter); i >= 0 {",
			New:  "isAfter); i >= len(checks) {",
		}},
		Test: &mutant.Test{Package: "storage/chain", Run: "TestStreamRestoresAsFilesDo"},
	},
	{
		Name: "stream-failure-is-its-end",
		What: "A failed download after the restore point passes as the end of the journal: the restore may have older users.",
		Edits: []mutant.Edit{{
			File: "storage/chain/part.go",
			Old:  "err != nil && !errors.Is(err, ErrDamaged) {",
			New:  "errors.Is(err, ErrNewer) {",
		}},
		Test: &mutant.Test{Package: "storage/chain", Run: "TestStreamThatFails"},
	},
}
