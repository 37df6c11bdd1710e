package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// memberBugs are about changes of members.
var memberBugs = []Bug{
	{
		Name: "commit-hint-alone",
		What: "A start takes the stored commit index for all that it knows: after a repair a node stands for election with " +
			"members that are two changes old, and two nodes lead in a term (etcd #7625).",
		Edits: []mutant.Edit{{File: "raftnode/boot.go",
			Old: "max(n.mem.hard.GetCommit(), n.mem.settledBefore())", New: "n.mem.hard.GetCommit()"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_after_repair$"},
	},
	{
		Name: "answered-when-applied",
		What: "A removal is answered when it is applied, not when it is settled: of two voters one is removed, its disk " +
			"destroyed, and the other never leads again (tikv/pd #4412).",
		Edits: []mutant.Edit{{File: "storage/apply/confchange.go",
			Old: "		done.Misfit = m.change(&cmd, c, e)\n",
			New: "		done.Misfit = m.change(&cmd, c, e)\n		if cmd.ID.Member == self.Member && cmd.ID.Epoch == self.Epoch {\n			results = append(results, Result{ID: cmd.ID, Response: Response{Revision: m.kv.Revision()}})\n		}\n"}},
	},
	{
		Name: "removed-ends-at-once",
		What: "A removed member ends as soon as it has applied its removal: its vote may still be needed, and nobody is elected " +
			"(TiKV #10595).",
		Edits: []mutant.Edit{{File: "raftnode/reconfigure.go",
			Old: "	n.listMembers()\n	n.tellPeers()\n",
			New: "	n.listMembers()\n	n.tellPeers()\n	if v.Roster.WasRemoved(n.self.Member) {\n		n.endRemoved(n.self.Member)\n	}\n"}},
	},
	{
		Name: "leader-removes-itself",
		What: "A leader removes itself without a handover: it steps down before anybody else knows that the removal is " +
			"committed (etcd #10563).",
		Edits: []mutant.Edit{{File: "raftnode/membership_checks.go",
			Old: "m.successor(c) == 0 {", New: "waited < 0 {"}},
	},
	{
		Name: "check-stranded",
		What: "A history check that lacked the report of a removed voter is not repeated: no learner can be promoted until the next " +
			"periodic check.",
		Edits: []mutant.Edit{{File: "raftnode/histories.go", Old: " || c.Stranded(h.mem.voters())", New: ""}},
		Test:  &mutant.Test{Package: "raftnode", Run: "TestScripts/members_check_stranded$"},
	},
	{
		Name:  "new-voter-cannot-lead",
		What:  "A leadership transfer to a member that was added as a voter and has caught up is rejected.",
		Edits: []mutant.Edit{{File: "raftnode/transfer.go", Old: "n.membership.promoteAndTransfer(target, done)", New: "done(ErrBadTransferee)"}},
	},
	{
		Name: "new-voter-cannot-replace",
		What: "The only voter cannot be removed, although a member that was added as a voter has caught up.",
		Edits: []mutant.Edit{{File: "raftnode/membership_checks.go",
			Old: "ErrLastVoter) || c.Kind != apply.RemoveMember:", New: "ErrLastVoter) || c.Kind != apply.AddMember:"}},
	},
	{
		Name: "stop-before-new-voter",
		What: "A voter stops while a member that was added as a voter is still a learner: two of three members run, without a quorum.",
		Edits: []mutant.Edit{{File: "raftnode/membership_newvoters.go",
			Old: "tolerated(voters+len(ids)) == tolerated(voters)", New: "tolerated(voters+len(ids)) >= tolerated(voters)"}},
	},
	{
		Name:  "takeover-lost",
		What:  "A member that has not applied its promotion yet drops the leader's request to take over, and the transfer times out.",
		Edits: []mutant.Edit{{File: "raftnode/apply.go", Old: "		n.takeover.retry(n)\n", New: ""}},
		Test:  &mutant.Test{Package: "raftnode", Run: "TestScripts/members_new_voter_leads$"},
	},
	{
		Name: "change-beside-others",
		What: "Other changes are proposed between the check of a change and its application: it meets a state that it does not " +
			"fit.",
		Edits: []mutant.Edit{{File: "raftnode/membership_change.go",
			Old: "case m.applied < m.host.lastIndex() || !m.checkDuplicate(r.ID):", New: "case !m.checkDuplicate(r.ID):"},
			{File: "raftnode/membership_change.go", Old: "return c.id == apply.RequestID{} // nothing is proposed while a change is in flight", New: "return true"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_same_url$"},
	},
	{
		Name: "committed-told-by-refused-only",
		What: "Only a member that refused a vote tells what is committed, not one that was asked by a shorter log: the removed " +
			"member has the longest log, and nobody is elected (etcd #12359).",
		Edits: []mutant.Edit{{File: "raftnode/messages.go",
			Old: "	n.commitHints.voteRequested(m)\n", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_longest_log$"},
	},
	{
		Name: "committed-used-when-known",
		What: "A node listens to others about what it knows to be committed already: its election timeout begins anew each " +
			"time, and the member with the longest log never stands.",
		Edits: []mutant.Edit{{File: "raftnode/commit_hints.go",
			Old: "m.GetIndex() <= s.GetCommit() || ", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_longest_log$"},
	},
	{
		Name: "learner-does-not-vote",
		What: "A learner does not answer requests for votes, although it may have been promoted without knowing it: nobody is " +
			"elected (etcd #10998).",
		Edits: []mutant.Edit{{File: "raftnode/messages.go",
			Old: "	n.live.stepped(m)\n", New: "	if k := m.GetType(); (k == raftpb.MsgVote || k == raftpb.MsgPreVote) && !n.mem.voters().Has(n.self.Member) {\n		return\n	}\n	n.live.stepped(m)\n"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_longest_log$"},
	},
	{
		Name: "applied-before-change",
		What: "raft hears that entries are applied before it hears of the change among them: it counts with the members of before (etcd #15528).",
		Edits: []mutant.Edit{{File: "raftnode/apply.go",
			Old: "		n.reconfigure(entries)\n", New: "		n.env.Clock.After(n.cfg.Tick, func() { n.reconfigure(entries) })\n"}},
	},
	{
		// raft replaces a change only while it does not know that the one before is applied. The first edit makes that happen, and does no harm.
		Name: "replaced-change-awaited",
		What: "The leader waits for a change that raft has replaced with an empty entry: no other one begins (CockroachDB #106147).",
		Edits: []mutant.Edit{
			{File: "raftnode/apply.go", Old: "			n.route(r)\n", New: "			n.env.Clock.After(time.Millisecond, func() { n.route(r) })\n"},
			{File: "raftnode/membership_change.go", Old: "case c.index > m.applied:", New: "case c.index > m.mem.confAt:"}},
	},
	{
		Name: "old-change-told-again",
		What: "raft hears of an old change again after a replay or an accepted snapshot: a voter becomes a learner (etcd " +
			"#13466).",
		Edits: []mutant.Edit{{File: "raftnode/reconfigure.go",
			Old: " || e.GetIndex() <= n.mem.confAt", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_overtaken$"},
	},
	{
		Name: "change-in-state-not-told",
		What: "raft does not hear of a change that a rebuilt state had already: it counts votes with the members of before.",
		Edits: []mutant.Edit{
			{File: "raftnode/apply.go", Old: "		took    time.Duration\n	)", New: "		took    time.Duration\n		news    []*raftpb.Entry\n	)"},
			{File: "raftnode/apply.go", Old: "		if n.cfg.BeforeApply != nil {\n", New: "		news = fresh\n		if n.cfg.BeforeApply != nil {\n"},
			{File: "raftnode/apply.go", Old: "		n.reconfigure(entries)\n", New: "		n.reconfigure(news)\n"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_rebuilt$"},
	},
	{
		Name: "promotion-not-recorded",
		What: "A promotion reaches raft, and not the list of members (etcd #19557).",
		Edits: []mutant.Edit{{File: "storage/apply/reconfigure.go",
			Old: "	members[at].Learner = c.Kind != PromoteMember\n", New: "	members[at].Learner = c.Kind != PromoteMember\n	defer func() { members[at].Learner = true }()\n"}},
	},
	{
		Name: "update-forgets-learner",
		What: "Other URLs of a member make the list forget that it is a learner (etcd #21694).",
		Edits: []mutant.Edit{{File: "storage/apply/member.go",
			Old: "	members[i].PeerURLs = urls\n", New: "	members[i].PeerURLs, members[i].Learner = urls, false\n"}},
	},
	{
		Name: "removed-stays-in-file",
		What: "The record of a removed member stays in the state file, and it is back after a restart (etcd #13196).",
		Edits: []mutant.Edit{{File: "storage/apply/member.go",
			Old: "			b.Delete(backend.Members, stored[i].key())\n", New: "			continue\n"}},
	},
	{
		Name: "votes-from-its-add",
		What: "A member votes from its add on: one that never starts counts in every quorum (etcd #6420).",
		Edits: []mutant.Edit{
			{File: "storage/apply/confchange.go", Old: "	case PromoteMember:\n		return raftpb.ConfChangeAddNode", New: "	case PromoteMember, AddMember:\n		return raftpb.ConfChangeAddNode"},
			{File: "storage/apply/reconfigure.go", Old: "members[at].Learner = c.Kind != PromoteMember", New: "members[at].Learner = c.Kind == DemoteMember"}},
	},
	{
		Name: "snapshot-before-its-add",
		What: "A new member takes a snapshot from before its add: raft listens to nobody with it (raft-rs #472).",
		Edits: []mutant.Edit{{File: "raftnode/install.go",
			Old: "if s.requested && !slices", New: "if s.requested && n.stopped && !slices"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_replaced$"},
	},
	{
		Name: "log-cut-under-joiner",
		What: "The log is cut under a new member that fetches a snapshot: it has to begin again, and again (CockroachDB #8639).",
		Edits: []mutant.Edit{{File: "raftnode/liveness.go",
			Old: "now-at < startPatience", New: "now-at < 0"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/join_(busy|from_follower)$"},
	},
	{
		Name: "unknown-caller-unanswered",
		What: "A member that lags does not answer those of whom it has not heard yet: its vote is lost.",
		Edits: []mutant.Edit{{File: "transport/provisional.go",
			Old: "len(h.urls) == 0 || others == maxProvisional", New: "len(h.urls) == 0 || others >= 0"}},
		Test: &mutant.Test{Package: "transport", Run: "TestUnknownCallerIsAnswered$"},
	},
	{
		Name: "removed-comes-back",
		What: "A removed member is listened to when it comes back: it deposes leaders with its higher term (hashicorp/raft " +
			"#524).",
		Edits: []mutant.Edit{{File: "raftnode/admission/admission.go",
			Old: "	case gone:\n", New: "	case gone && d.stopped != nil:\n"}},
	},
	{
		Name: "quorum-ignored",
		What: "Members are removed without regard to who is alive: what is left has no quorum (Consul #5922).",
		Edits: []mutant.Edit{{File: "raftnode/membership_checks.go",
			Old: "	case voters.Elect(m.keepsUp):", New: "	case voters.Elect(m.keepsUp) || c.Kind != apply.PromoteMember:"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_refused$"},
	},
	{
		Name: "just-dead-counts",
		What: "A change of members begins that needs one who died a moment ago: it never ends, and no write after it does.",
		Edits: []mutant.Edit{{File: "raftnode/liveness.go",
			Old: "|| l.responded[id]", New: "|| l.alive(id)"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_just_dead$"},
	},
	{
		Name: "old-quorum-ignored",
		What: "A change of members begins that the old members cannot commit: a dead member that was not removed is removed when it is back.",
		Edits: []mutant.Edit{
			{File: "raftnode/membership_checks.go", Old: "case !old.Elect(m.live.alive):", New: "case !voters.Elect(m.live.alive):"},
			{File: "raftnode/membership_checks.go", Old: "!old.Elect(m.live.answeredProbe) || ", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_two_one_dead$"},
	},
	{
		Name: "ready-between-checks-only",
		What: "A learner counts as ready only between two comparisons of histories: under load they follow each other, and it never votes.",
		Edits: []mutant.Edit{{File: "raftnode/membership_checks.go",
			Old: "_, wasReady := m.readySince[s.Member]", New: "wasReady := false"}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestReadyDuringChecks$"},
	},
	{
		Name: "lease-tables-kept",
		What: "Followers keep their lease tables over a change of members: a keep-alive that was confirmed is lost with the " +
			"leader.",
		Edits: []mutant.Edit{{File: "raftnode/reconfigure.go",
			Old: "		n.leases.MembersChanged()\n", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/lease_members_change$"},
	},
	{
		Name: "alarm-outlives-member",
		What: "The alarm of a removed member stays.",
		Edits: []mutant.Edit{{File: "storage/apply/reconfigure.go",
			Old: "return a.Member == member }", New: "return a.Member == 0 }"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestScripts/changes$"},
	},
	{
		Name: "own-disk-after-removal",
		What: "A leader that has applied its own removal panics when its own disk answers.",
		Edits: []mutant.Edit{{File: "raftnode/messages.go",
			Old: " && !errors.Is(err, raft.ErrStepPeerNotFound)", New: ""}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/members_own_disk$"},
	},
}
