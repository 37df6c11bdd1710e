package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

var healthBugs = []Bug{
	{
		Name:  "stuck-follower-reports-healthy",
		What:  "A follower ignores the leader's report that it stores nothing. The health trial finds it.",
		Edits: []mutant.Edit{{File: "raftnode/progress.go", Old: "return p.reported\n", New: "return peerpb.Obstacle_NONE\n"}},
	},
	{
		Name:  "idle-member-reports-stuck",
		What:  "A stage without work counts as stuck. The health trial finds it.",
		Edits: []mutant.Edit{{File: "raftnode/progress.go", Old: " || index >= target", New: ""}},
	},
	{
		Name:  "recovered-member-reports-stuck",
		What:  "A stage stays stuck after it has made progress again. The health trial finds it.",
		Edits: []mutant.Edit{{File: "raftnode/progress.go", Old: "moved: now}", New: "moved: now, stuck: s.stuck}"}},
	},
	{
		Name:  "forked-append-accepted",
		What:  "A follower does not compare the terms of committed entries. The trial with reverted disks finds it.",
		Edits: []mutant.Edit{{File: "raftnode/fork.go", Old: "return f.admitsAppend(m)", New: "return true"}},
	},
	{
		Name:  "forked-ack-counted",
		What:  "The leader accepts an acknowledgement beyond its log. The trial with reverted disks finds it.",
		Edits: []mutant.Edit{{File: "raftnode/fork.go", Old: "return f.admitsAck(m)", New: "return true"}},
	},
	{
		Name:  "forked-read-served",
		What:  "A follower serves a read before its fork is found. The trial with reverted disks finds it.",
		Edits: []mutant.Edit{{File: "raftnode/readindex.go", Old: "q.view.Term < q.term {", New: "false {"}},
	},
}
