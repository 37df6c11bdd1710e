package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// shortcutBugs are about commits that followers find out by themselves.
var shortcutBugs = []Bug{
	{
		Name: "leader-vouches-early",
		What: "The leader acknowledges entries to a follower that are on their way to its disk: after a power loss of both, an " +
			"acknowledged write is missing.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/append.go",
				Old:  "	n.appends.busy = true\n	w.commit = max(",
				New:  "	n.appends.busy = true\n	n.followerCommit.acknowledge()\n	w.commit = max(",
			},
			{
				File: "raftnode/commit_follower.go",
				Old:  "index := min(f.notices.awaited[follower], f.mem.last())",
				New:  "index := f.notices.awaited[follower]",
			},
			{
				File: "raftnode/commit_follower.go",
				Old:  "index <= sent.byFollower[follower] || !f.mem.has(index, sent.term) ||",
				New:  "index <= sent.byFollower[follower] ||",
			},
		},
	},
	{
		Name: "leader-vouches-for-two-of-five",
		What: "The leader acknowledges entries to followers that are no majority with it: what they take for committed may be lost.",
		Edits: []mutant.Edit{{
			File: "raftnode/commit_follower.go",
			Old:  "!voters.Elect(func(id uint64) bool { return id == f.self.Member || id == follower }) {",
			New:  "len(voters) == 0 {",
		}},
	},
	{
		Name: "leader-vouches-with-old-voters",
		What: "The leader acknowledges entries to followers that were a majority with it before the members changed.",
		Edits: []mutant.Edit{
			{File: "raftnode/commit_follower.go", Old: "type sentAcks struct {\n", New: "type sentAcks struct {\n	voters interface{ Elect(func(uint64) bool) bool }\n"},
			{File: "raftnode/commit_follower.go", Old: "sentAcks{term: s.GetTerm(), ", New: "sentAcks{voters: f.mem.voters(), term: s.GetTerm(), "},
			{File: "raftnode/commit_follower.go", Old: "&f.sent, f.mem.voters()", New: "&f.sent, f.sent.voters"},
		},
	},
	{
		Name: "older-entry-vouched",
		What: "A follower takes its own entries for the leader's although they are of an older term: it applies what nobody else has.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/commit_follower.go",
				Old:  "if index <= s.GetCommit() || !f.mem.has(index, s.GetTerm()) {",
				New:  "if index <= s.GetCommit() {",
			},
			{
				File: "raftnode/commit_follower.go",
				Old:  "index, s.GetTerm()))",
				New:  "index, f.mem.termOf(index)))",
			},
		},
	},
	{
		Name: "read-below-vouched",
		What: "A read waits only for what the leader knows to be committed, and misses a write that a follower has answered.",
		Edits: []mutant.Edit{{
			File: "raftnode/readindex.go",
			Old:  "	return max(s.GetCommit(), q.commits.highestAcknowledged(s.GetTerm()))\n",
			New:  "	return s.GetCommit()\n",
		}},
	},
}
