package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// catchUpBugs are about the log that a leader keeps for a member that fetches a snapshot.
var catchUpBugs = []Bug{
	{
		Name: "log-cut-under-transfer",
		What: "The log's limit does not grow with the state: under steady writes, a slow transfer ends behind the log, again and again.",
		Edits: []mutant.Edit{{
			File: "raftnode/compact.go",
			Old:  "	if n.view == nil || !n.space.allows(0) {\n",
			New:  "	if n != nil {\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCatchUpUnderLoad$"},
	},
	{
		Name: "log-cut-under-copy",
		What: "The log is compacted while the snapshot is being copied: every copy is outdated when it is finished.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_sender.go",
			Old:  "		return s.copying\n",
			New:  "		return 0\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCatchUpUnderLoad$"},
	},
	{
		Name: "staging-taken-for-stall",
		What: "A follower gets no time to verify a large snapshot: the log and the copy are gone when it has finished.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_source.go",
			Old:  "end >= uint64(size) {",
			New:  "end == 1 {",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLargeSnapshotHasTimeForStaging$"},
	},
	{
		Name: "stalled-receiver-keeps-log",
		What: "A follower that makes no progress with its snapshot keeps the leader's log from being compacted.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_sender.go",
			Old:  "f != nil && f.deadlines[m.GetTo()] == 0 {",
			New:  "f != nil {",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestStalledReceiverReleasesTheLog$"},
	},
	{
		Name: "catch-up-log-unbounded",
		What: "The log that is kept for a transfer may grow as large as the state, whatever memory the member has.",
		Edits: []mutant.Edit{{
			File: "raftnode/compact.go",
			Old:  "min(uint64(n.view.KV.LiveBytes()), n.cfg.CatchUpLogBytes)",
			New:  "uint64(n.view.KV.LiveBytes())",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLogForCatchUpIsBounded$"},
	},
}
