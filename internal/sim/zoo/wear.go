package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// wearBugs are about the measures that reduce disk writes.
var wearBugs = []Bug{
	{
		Name: "log-cut-at-applied",
		What: "The log is compacted up to the applied index, although the state file lags behind it: after a crash neither has the entries.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/compact.go",
				Old:  "return min(n.flush.durable, n.raw.BasicStatus().Applied) }",
				New:  "return n.raw.BasicStatus().Applied }",
			},
			{
				File: "raftnode/compact.go",
				Old:  "	lowest := n.flush.durable\n",
				New:  "	lowest := n.applied\n",
			},
		},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLogKeepsUnflushedEntries$"},
	},
	{
		Name: "full-disk-waits-for-interval",
		What: "A flush that found the disk full is retried only after the flush interval: writes stay rejected long after space is freed.",
		Edits: []mutant.Edit{{
			File: "raftnode/flush.go",
			Old:  "urgent := f.due || f.noSpace || ",
			New:  "urgent := f.due || ",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestFullDiskIsRetriedEverySecond$"},
	},
	{
		Name: "members-wait-for-interval",
		What: "A membership change reaches the state file only after the flush interval: a start after a crash checks its flags against old members.",
		Edits: []mutant.Edit{{
			File: "raftnode/reconfigure.go",
			Old:  "	n.flush.soon = n.flush.soon || old != nil\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestUrgentFlushes$"},
	},
	{
		Name: "seal-not-synced",
		What: "The end-of-log marker is not synced: until the next flush, a power loss makes a corrupt last write look like an incomplete one.",
		Edits: []mutant.Edit{{
			File: "raftnode/append.go",
			Old:  "		return n.disk.log.Sync()\n",
			New:  "		return nil\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCorruptLastWriteIsDetectedBeforeTheFlush$"},
	},
}
