package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// slowBugs take a slow link, a slow disk or a loss of quorum for a failure.
var slowBugs = []Bug{
	{
		Name: "late-read-index-ignored",
		What: "Only the response to the latest request for a read index counts: over a slow link no read succeeds. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/readindex.go",
			Old:  "if count == 0 && round != q.rounds {",
			New:  "if round != q.rounds {",
		}},
	},
	{
		Name: "late-lease-ack-ignored",
		What: "A round of renewals is abandoned after three ticks: over a slow link every lease expires. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "now-d.rounds[0].started > l.cfg.Patience {",
			New:  "now-d.rounds[0].started >= 3*l.cfg.Tick {",
		}},
	},
	{
		Name: "late-survey-ignored",
		What: "A repeated survey gets a new number: over a slow link a new leader never lets a lease expire. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/survey.go",
			Old:  "	p.sent = l.cfg.Clock.Now()\n",
			New:  "	l.numberSurvey(p)\n",
		}},
	},
	{
		Name: "keep-alive-waits-for-disk",
		What: "The leader scans only committed and durable entries, so keep-alives wait for the WAL writes of other clients. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/unapplied.go",
			Old:  "return max(index, r.wanted), term",
			New:  "return index, term",
		}},
	},
	{
		Name: "keep-alive-ends-early",
		What: "A keep-alive fails after one election timeout, before the next leader is elected. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/lessor.go",
			Old:  "Patience: n.cfg.requestTimeout(),",
			New:  "Patience: n.cfg.electionTimeout(),",
		}},
	},
	{
		Name: "lease-clock-runs-without-quorum",
		What: "Leases run down while nobody can renew them, and expire as soon as quorum is back. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/clock.go",
			Old:  "l.cfg.Contact != nil && !l.cfg.Contact.HasQuorum()",
			New:  "false",
		}},
	},
	{
		Name: "election-renews-leases",
		What: "A new leader gives every lease its full TTL, as in etcd: under repeated elections an abandoned lease never expires.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/survey.go",
			Old:  "e.deadline = deadlines[i]",
			New:  "e.deadline = max(deadlines[i], later(l.Now(), e.ttl))",
		}},
	},
	{
		Name: "lease-query-of-two-grants",
		What: "A query reports the remaining TTL of one lease with the granted TTL of another that has the same ID.",
		Edits: []mutant.Edit{{
			File: "raftnode/lessor.go",
			Old:  "case n.leases.GrantOf(q.ID) != grant:",
			New:  "case grant == (leases.Grant{}):",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestScripts/lease_query_reused$"},
	},
}
