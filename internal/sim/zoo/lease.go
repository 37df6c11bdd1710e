package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// leaseBugs are about leases, and locks, which stand on them.
var leaseBugs = []Bug{
	{
		Name: "lease-unconfirmed",
		What: "The leader confirms a renewal before a quorum knows of it: one that was cut off says yes, its successor has " +
			"never heard of it, and the lease expires before its time.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "if len(r.acks) < voters.Quorum() {",
			New:  "if len(r.acks) < min(voters.Quorum(), 1) {",
		}},
	},
	{
		Name: "lease-own-table",
		What: "A new leader believes its own table instead of asking a quorum: renewals that it took no part in are lost, and " +
			"a lease expires before its time.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/leases/survey.go",
				Old:  "if 1+len(d.page.answers) < voters.Quorum() {",
				New:  "if 1+len(d.page.answers) < min(voters.Quorum(), 1) {",
			},
			{
				File: "raftnode/leases/survey.go",
				Old:  "patient := 1+len(d.page.answers) < len(voters) &&",
				New:  "patient := false &&",
			},
		},
	},
	{
		Name: "lease-guessed-at-once",
		What: "A new leader takes the first answers that make a quorum, although too few of them are certain: when a member was " +
			"restarted just before, leases that nobody renews live up to twice their time. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/survey.go",
			Old:  "patient := 1+len(d.page.answers) < len(voters) &&",
			New:  "patient := false &&",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestScripts/lease_handed_over$"},
	},
	{
		Name: "lease-tick-clock",
		What: "Deadlines are counted from the last tick, not from now: a lease expires up to a tick before its time.",
		Edits: []mutant.Edit{{
			File: "raftnode/internal/steady/steady.go",
			Old:  "return c.read(c.source.Now()) }",
			New:  "return c.now }",
		}},
	},
	{
		Name: "lease-old-state",
		What: "The leader says that there is no such lease before it has applied what the asker has: a lease is denied that " +
			"was granted, or confirmed under a revision at which its keys were gone.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "case !u.covers(s, it.after), u.changes(s, it.lease, found),",
			New:  "case false,",
		}},
	},
	{
		Name: "lease-unsettled-look",
		What: "A new leader says what remains of a lease before it has asked the others: less than was promised. This one was " +
			"real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "it.look && !d.settled:",
			New:  "false:",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/lease_takeover"},
	},
	{
		Name: "lease-keys-not-restored",
		What: "A state that is opened, after a restart or from a snapshot, does not find out which keys each lease holds: a " +
			"cache that only this member lacks (etcd #14571). The lease ends without its keys, and histories differ.",
		Edits: []mutant.Edit{{
			File: "storage/apply/machine.go",
			Old: `	if err := m.leases.attachAll(m.kv); err != nil {
		return nil, err
	}
`,
			New: ``,
		}},
	},
	{
		Name: "lease-revoked-by-old-leader",
		What: "An expired lease is revoked by a command like any client's, which goes to the next leader when the one that " +
			"wanted it is deposed, and counts in its term (etcd #15247): a lease ends that was renewed meanwhile.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/lessor.go",
				Old:  "	return h.n.raw.Propose(apply.EncodeBatch(commands))\n",
				New: `	for _, c := range commands {
		h.n.Propose(&Proposal{Request: c.Request, Done: func(apply.Response, error) {}})
	}
	return nil
`,
			},
			{
				File: "raftnode/leases/expiry.go",
				Old: `		e.expiring = true
		d.proposed[batch[i].ID.Counter] = e
`,
				New: `		_ = i
		e.deadline += time.Second
		l.enqueue(e)
`,
			},
		},
	},
	{
		Name: "lease-clock-jumps",
		What: "The clock of leases follows the node's over any distance: processes that stood still find all leases expired " +
			"before anybody can renew one (etcd #15247).",
		Edits: []mutant.Edit{{
			File: "raftnode/internal/steady/steady.go",
			Old:  "	return c.now + min(clock-c.set, c.limit)\n",
			New:  "	return c.now + clock - c.set\n",
		}},
	},
	{
		Name: "lease-wall-clock",
		What: "The clock of leases is the wall's, which somebody sets: a lease expires before its time, or never.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/internal/steady/steady.go",
				Old:  "return c.read(c.source.Now()) }",
				New:  "return time.Duration(c.source.Wall().UnixNano()) }",
			},
		},
	},
	{
		Name: "lease-renewed-twice",
		What: "A keep-alive that comes once more, long after its client has gone, renews its lease again: it lives up to twice its " +
			"time. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "q.epoch == newest.epoch && q.counter <= newest.counter {",
			New:  "q.epoch == newest.epoch && q.counter < 1 {",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/lease_replayed"},
	},
	{
		Name: "lease-renewed-after-its-end",
		What: "A leader renews a lease whose end was acknowledged, because it has not applied that end yet. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "!u.covers(s, it.after), u.changes(s, it.lease, found),",
			New:  "!u.covers(s, it.after), !found && u.changes(s, it.lease, found),",
		}},
	},
	{
		Name: "lease-waits-for-apply",
		What: "A renewal waits until the leader has applied all that is committed: one slow write ends the leases of other clients, " +
			"although they are renewed in time. This one was real.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "	l.lookAhead(s)\n",
			New:  "	if !s.Settled || s.Applied < l.host.Answered() {\n		return\n	}\n",
		}},
	},
	{
		Name: "lease-new-leader-waits-for-apply",
		What: "A new leader confirms no renewal until it has applied an entry of its term: after a leader change during a slow apply, " +
			"keep-alives get no response and clients give their leases up.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/unapplied.go",
			Old:  "(s.Settled || u.base != 0) &&",
			New:  "s.Settled &&",
		}},
	},
	{
		Name: "lease-grant-overlooked",
		What: "The leader denies a lease whose grant is committed and acknowledged, because it has not applied the grant yet.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/round.go",
			Old:  "u.changes(s, it.lease, found),",
			New:  "found && u.changes(s, it.lease, found),",
		}},
	},
	{
		Name: "lease-inherited-revocation",
		What: "A new leader confirms renewals before an entry of its term is committed, and then commits a revocation that its " +
			"predecessor left in the log.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/unapplied.go",
			Old:  "if term != l.lead.term {",
			New:  "if term == 0 {",
		}},
		Test: &mutant.Test{Package: "raftnode/leases", Run: "^TestInheritedRevocation$"},
	},
	{
		Name: "login-misses-auth-change",
		What: "A read of users and roles is served ahead of an unapplied entry that changes them: a password that was replaced still works.",
		Edits: []mutant.Edit{{
			File: "raftnode/unapplied.go",
			Old:  "if a.scanner.Pending(lookahead.Change{Kind: lookahead.Auth}, q.applied) {",
			New:  "if false {",
		}},
	},
	{
		Name: "lock-without-its-key",
		What: "A waiter takes the lock once nobody stands before it, without a look whether its own key and lease are still there " +
			"(Jepsen, etcd 3.4.3): two clients hold one lock.",
		Edits: []mutant.Edit{{
			File: "server/locks/queue.go",
			Old:  "			Compare: []*pb.Compare{createdAt(p.key, p.revision), leasedBy(p.key, p.lease)},\n			Success: []*pb.RequestOp{rangeOp(before)},\n",
			New:  "			Success: []*pb.RequestOp{rangeOp(before)},\n",
		}},
		Test: &mutant.Test{Package: "server/locks", Run: "^TestKeyMadeAgainIsAnotherPlace$"},
	},
	{
		Name: "survey-of-a-reused-lease-id",
		What: "A lease that reuses an ID during a new leader's survey inherits the old lease's deadline, and outlives its TTL.",
		Edits: []mutant.Edit{{
			File: "raftnode/leases/lessor.go",
			Old:  "l.lead.page.revoked.Insert(c.ID)",
			New:  "",
		}},
		Test: &mutant.Test{Package: "raftnode/leases", Run: "TestSurveyIgnoresAReusedID"},
	},
}
