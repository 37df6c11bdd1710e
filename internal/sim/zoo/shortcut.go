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
				New:  "	n.appends.busy = true\n	n.vouch()\n	w.commit = max(",
			},
			{
				File: "raftnode/shortcut.go",
				Old:  "index := min(n.notices.awaited[follower], n.mem.last())",
				New:  "index := n.notices.awaited[follower]",
			},
			{
				File: "raftnode/shortcut.go",
				Old:  "index <= v.told[follower] || !n.mem.has(index, v.term) ||",
				New:  "index <= v.told[follower] ||",
			},
		},
	},
	{
		Name: "leader-vouches-for-two-of-five",
		What: "The leader acknowledges entries to followers that are no majority with it: what they take for committed may be lost.",
		Edits: []mutant.Edit{{
			File: "raftnode/shortcut.go",
			Old:  "!voters.Elect(func(id uint64) bool { return id == n.self.Member || id == follower }) {",
			New:  "len(voters) == 0 {",
		}},
	},
	{
		Name: "leader-vouches-with-old-voters",
		What: "The leader acknowledges entries to followers that were a majority with it before the members changed.",
		Edits: []mutant.Edit{
			{File: "raftnode/shortcut.go", Old: "type vouching struct {\n", New: "type vouching struct {\n	voters interface{ Elect(func(uint64) bool) bool }\n"},
			{File: "raftnode/shortcut.go", Old: "vouching{term: s.GetTerm(), ", New: "vouching{voters: n.mem.voters(), term: s.GetTerm(), "},
			{File: "raftnode/shortcut.go", Old: "&n.vouching, n.mem.voters()", New: "&n.vouching, n.vouching.voters"},
		},
	},
	{
		Name: "older-entry-vouched",
		What: "A follower takes its own entries for the leader's although they are of an older term: it applies what nobody else has.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/shortcut.go",
				Old:  "if index <= s.GetCommit() || !n.mem.has(index, s.GetTerm()) {",
				New:  "if index <= s.GetCommit() {",
			},
			{
				File: "raftnode/shortcut.go",
				Old:  "Index: new(index), LogTerm: new(s.GetTerm()), Commit",
				New:  "Index: new(index), LogTerm: new(n.mem.termOf(index)), Commit",
			},
		},
	},
	{
		Name: "read-below-vouched",
		What: "A read waits only for what the leader knows to be committed, and misses a write that a follower has answered.",
		Edits: []mutant.Edit{{
			File: "raftnode/shortcut.go",
			Old:  "	return max(s.GetCommit(), n.vouching.last)\n",
			New:  "	return s.GetCommit()\n",
		}},
	},
}
