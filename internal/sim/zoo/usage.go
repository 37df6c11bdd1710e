package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// usageBugs are about the scan of the key index behind `quorumctl usage`.
var usageBugs = []Bug{
	{
		Name: "usage-counts-compacted-revisions",
		What: "The usage of a key includes revisions that were compacted but not yet removed, so the total exceeds the quota's figure.",
		Edits: []mutant.Edit{{File: "storage/mvcc/usage.go",
			Old: "p == nil || p.at <= v.compact {", New: "p == nil {"}},
		Test: &mutant.Test{Package: "storage/mvcc", Run: "TestUsageMatchesModel"},
	},
	{
		Name: "usage-counts-tombstone-as-current",
		What: "A deleted key counts as current data, so usage suggests deleting keys where a compaction would free the space.",
		Edits: []mutant.Edit{{File: "storage/mvcc/usage.go",
			Old: "u.History, u.Revisions = int64(newest.bytes()), 1", New: "u.Current, u.Revisions = int64(newest.bytes()), 1"}},
	},
}
