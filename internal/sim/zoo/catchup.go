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
		Name: "log-cut-under-stream",
		What: "The log is compacted while a follower fetches a snapshot: every snapshot is outdated when it has arrived.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_sender.go",
			Old:  "		return st.meta.Index\n",
			New:  "		return 0\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCatchUpOverNarrowLink$"},
	},
	{
		Name: "staging-taken-for-stall",
		What: "A follower gets no time to verify a large snapshot: the log is gone when it has finished.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_stream.go",
			Old:  "st.reached >= uint64(st.size) {",
			New:  "st.reached == 1 {",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLargeSnapshotHasTimeForStaging$"},
	},
	{
		Name: "stalled-receiver-keeps-log",
		What: "A follower that makes no progress with its snapshot keeps the leader's log from being compacted.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_stream.go",
			Old:  "	if end <= st.reached {\n",
			New:  "	if end < st.reached {\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestStalledReceiverReleasesTheLog$"},
	},
	{
		Name: "slow-chunk-taken-for-lost",
		What: "A chunk is requested again every second, however slow the link is: duplicates fill the link.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_fetcher.go",
			Old:  "const maxFetchBackoff = 4\n",
			New:  "const maxFetchBackoff = 0\n",
		}},
	},
	{
		Name: "slow-sender-taken-for-dead",
		What: "A fetch is given up when one chunk takes 10 s, and starts from the beginning.",
		Edits: []mutant.Edit{{
			File: "raftnode/snapshot_fetcher.go",
			Old:  "		return chunkTimeout + f.retryDelay",
			New:  "		return snapshotGiveUp",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCatchUpOverNarrowLink$"},
	},
	{
		Name: "full-follower-stops-quorum",
		What: "A follower that is low on disk space raises the alarm although the other voters form a quorum.",
		Edits: []mutant.Edit{{
			File: "raftnode/space_quorum.go",
			Old:  "q.needed = !envelope.GetDispensable()",
			New:  "q.needed = true",
		}},
	},
	{
		Name: "needed-follower-fills-up",
		What: "A follower that the quorum needs raises no alarm, and its disk fills up until not even deletes are committed.",
		Edits: []mutant.Edit{{
			File: "raftnode/space_quorum.go",
			Old:  "q.needed = !envelope.GetDispensable()",
			New:  "q.needed = false",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/space_follower"},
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
