package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

const placementPolicy = "raftnode/internal/placement/policy.go"

// The trial with gray failures finds these bugs, unless they name a test.
var failoverBugs = []Bug{
	{
		Name:  "blocked-leader-stays",
		What:  "A leader whose entries get lost keeps leading. This one was real.",
		Edits: []mutant.Edit{{File: "raftnode/node.go", Old: "\tn.commitWatchdog.tick()\n", New: ""}},
	},
	{
		Name:  "resignation-without-backoff",
		What:  "Leaders resign every two seconds during a fault that no election repairs.",
		Edits: []mutant.Edit{{File: "raftnode/resign.go", Old: "w.backoff+1", New: "0"}},
	},
	{
		Name:  "resignation-for-busy-followers",
		What:  "A leader resigns because its followers push back.",
		Edits: []mutant.Edit{{File: "raftnode/resign.go", Old: " && !w.busy[id]", New: ""}},
	},
	{
		Name: "write-runs-twice-after-failover",
		What: "A command goes to the next leader under a new request ID, so it runs twice.",
		Edits: []mutant.Edit{{
			File: "raftnode/forward.go", Old: "apply.Command{ID: p.id, Request: p.Request}", New: "apply.Command{ID: n.nextID(), Request: p.Request}",
		}},
	},
	{
		Name: "redirect-follows-proposal",
		What: "A write that has timed out on an impaired member is redirected, so it runs twice.",
		Edits: []mutant.Edit{{
			File: "server/interceptors.go",
			Old:  "\ta.record(ctx, info.FullMethod, req, resp, err)\n",
			New: "\tif err != nil && a.node.Status().Impaired {\n" +
				"\t\terr = status.Error(codes.Unavailable, \"there is no connection available\")\n\t}\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestRedirectNeverFollowsProposal$"},
	},
	{
		Name:  "follower-left-behind-keeps-clients",
		What:  "A follower that gets heartbeats but stores nothing does not redirect its clients.",
		Edits: []mutant.Edit{{File: "raftnode/progress.go", Old: "m.GetLeftBehind()", New: "false"}},
	},
	{
		Name: "survivors-campaign-together",
		What: "After the leader's exit all survivors campaign at once, and split the vote.",
		Edits: []mutant.Edit{
			{File: "raftnode/succession.go", Old: "time.Duration(rank)*slot", New: "time.Duration(rank)"},
			{File: "raftnode/messages.go", Old: " && n.succession.admits(b.Raft)", New: ""},
		},
	},
	{
		Name:  "followers-wait-for-slow-leader",
		What:  "The leader proposes nothing during its own slow WAL write. This one was real.",
		Edits: []mutant.Edit{{File: "raftnode/propose.go", Old: "n.stall.slow()", New: "false"}},
	},
	{
		Name:  "congested-leader-waits",
		What:  "A leader that can hardly commit waits as long as one that is only slow.",
		Edits: []mutant.Edit{{File: "raftnode/placer.go", Old: "congested := p.congested(now, s.Commit)", New: "congested := false"}},
	},
	{
		Name:  "leadership-oscillates-under-load",
		What:  "A member forgets that it was slow as the leader, so leadership circles if leading makes a member slow.",
		Edits: []mutant.Edit{{File: placementPolicy, Old: "now < p.slowUntil", New: "false"}},
	},
	{
		Name:  "speed-overrides-links",
		What:  "A slow leader hands over to a voter with fewer links, so leadership oscillates during a partial partition.",
		Edits: []mutant.Edit{{File: placementPolicy, Old: "apply.Voters(p.own.Links).Count(linked) < len(p.own.Links)", New: "false"}},
	},
	{
		Name:  "slowness-is-absolute",
		What:  "A slow leader hands over to a voter that is just as slow.",
		Edits: []mutant.Edit{{File: placementPolicy, Old: "slowFactor*r.LatencyNs", New: "0"}},
	},
	{
		Name:  "one-way-link-counts",
		What:  "A link counts although it works in one direction only, so a follower stays cut off.",
		Edits: []mutant.Edit{{File: "raftnode/internal/placement/meter.go", Old: "mutual || p.report == nil", New: "mutual || true"}},
	},
	{
		Name:  "manual-transfer-undone",
		What:  "Placement moves leadership away from the slow member that an operator has chosen.",
		Edits: []mutant.Edit{{File: placementPolicy, Old: "p.manualTerm, p.manualTarget = term, target", New: "p.manualTerm = term"}},
	},
}
