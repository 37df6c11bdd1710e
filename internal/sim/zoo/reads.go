package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// readBugs are in ranges that are served from the index, and in reads that an apply defers.
var readBugs = []Bug{
	{
		Name: "past-fields-from-index",
		What: "A keys-only range, a filter or a sort at a past revision takes the create revision from the index, which has only " +
			"the newest one.",
		Edits: []mutant.Edit{{File: "storage/mvcc/walk.go", Old: "ref{row: w, key: e.key}, ok", New: "ref{row: w, key: e.key, newest: e.it}, ok"}},
	},
	{
		Name: "past-count-without-deleted",
		What: "The count of a page at a past revision leaves out the keys that were deleted since.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/count.go",
			Old:  "		r.index.dead.interval(s).reshapedSince(rev, correct)\n",
			New:  "",
		}},
	},
	{
		Name:  "top-k-unordered",
		What:  "A sort with a limit does not restore its heap after a replacement, and drops pairs that belong in the response.",
		Edits: []mutant.Edit{{File: "storage/mvcc/selection.go", Old: "		k.siftDown(0)\n", New: ""}},
	},
	{
		Name:  "deferred-read-of-later-state",
		What:  "A deferred read shares the index with the store, so it sees the changes that follow it in the transaction.",
		Edits: []mutant.Edit{{File: "storage/mvcc/txnview.go", Old: "t.s.index.copy()", New: "t.s.index"}},
		Test:  &mutant.Test{Package: "storage/apply", Run: "TestDeferredReadsGiveTheSameResponses"},
	},
	{
		Name:  "compare-reads-values",
		What:  "A compare of revisions reads the values of its keys on the apply lane of every member.",
		Edits: []mutant.Edit{{File: "storage/apply/compare.go", Old: "values := c.GetTarget() == pb.Compare_VALUE", New: "values := true"}},
		Test:  &mutant.Test{Package: "storage/apply", Run: "TestComparesReadOnlyWhatTheyNeed"},
	},
}
