package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// backpressureBugs let a backlog grow without bound, or keep memory that is not needed.
var backpressureBugs = []Bug{
	{
		Name: "compaction-falls-behind",
		What: "Only ticks remove compacted rows. Sustained writes outrun them, and the backlog and the file grow without bound.",
		Edits: []mutant.Edit{{
			File: "storage/apply/compaction.go",
			Old:  "	compactRatio = 2\n",
			New:  "	compactRatio = 0\n",
		}},
	},
	{
		Name: "compaction-counts-rows-only",
		What: "A large write removes only two small rows. The file grows for as long as small rows are ahead in the backlog.",
		Edits: []mutant.Edit{{
			File: "storage/apply/compaction.go",
			Old:  "ahead+bytes < leastBytes || ",
			New:  "",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestWritesRemoveCompactedRows$"},
	},
	{
		Name: "small-writes-remove-large-rows",
		What: "Each small write removes two compacted rows, however large. Their commits saturate the disk, and writes time out.",
		Edits: []mutant.Edit{{
			File: "storage/apply/compaction.go",
			Old:  " && ahead+bytes < mostBytes\n",
			New:  "\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestSmallWritesRemoveFewLargeRows$"},
	},
	{
		Name: "compaction-starves-writes",
		What: "The background removal continues until applying pauses too. On a slow disk, writes then wait for every commit.",
		Edits: []mutant.Edit{{
			File: "raftnode/flush.go",
			Old:  "(f.farBehind || f.removalsFull)",
			New:  "f.farBehind",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCompactionYieldsToWritesOnASlowDisk$"},
	},
	{
		Name: "idle-member-keeps-view",
		What: "A node takes a new view only after an apply. While it is idle, the old view keeps deleted and compacted keys in memory.",
		Edits: []mutant.Edit{{
			File: "raftnode/flush.go",
			Old:  "n.phase() == running && f.view.Index == n.applied {",
			New:  "false {",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestIdleNodeReleasesCompactedState$"},
	},
	{
		Name: "slow-follower-accepts-all",
		What: "A follower accepts entries however far its apply is behind, and keeps them all in memory.",
		Edits: []mutant.Edit{{
			File: "raftnode/messages.go",
			Old:  "> unappliedBudget.of(n.cfg.Memory) {",
			New:  "> 1<<60 {",
		}},
	},
	{
		Name: "uncommitted-entries-block-follower",
		What: "Uncommitted entries count towards a follower's limit. It then drops the entry of a new leader that would commit them, " +
			"and the cluster stops.",
		Edits: []mutant.Edit{{
			File: "raftnode/messages.go",
			Old:  "n.mem.size(n.applied, n.raw.BasicStatus().GetCommit())",
			New:  "n.mem.size(n.applied, n.mem.last())",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestUncommittedEntriesDoNotBlockFollower$"},
	},
	{
		Name: "large-writes-fill-queue",
		What: "Large writes may fill a proposal queue to the last byte, and the small writes of other clients are refused.",
		Edits: []mutant.Edit{{
			File: "raftnode/budget.go",
			Old:  "	if used == 0 {\n",
			New:  "	if true {\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestFullQueueAcceptsSmallerWrites$"},
	},
}
