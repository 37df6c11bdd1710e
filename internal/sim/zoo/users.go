package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// userBugs are about who may do what, as far as the replicated state decides it.
var userBugs = []Bug{
	{
		Name: "users-half-flushed",
		What: "A flush has the applied index, but of all changes of users only the rows of the last one: after a restart a member has older " +
			"permissions than the others, and refuses what they execute (as in etcd #11651).",
		Edits: []mutant.Edit{{File: "storage/apply/auth.go",
			Old: "	p.rows = append(p.rows, c.Rows...)\n", New: "	p.rows = c.Rows\n"}},
	},
	{
		Name: "restored-roles-write",
		What: "A role that comes from the file, after a restart or with a snapshot, may write what it may only read: members with the same " +
			"history decide differently (etcd #13883, #14355, #14571).",
		Edits: []mutant.Edit{{File: "storage/auth/load.go",
			Old: "		s.roles.Set(r.Name, r)\n", New: "		r.write = r.read\n		s.roles.Set(r.Name, r)\n"}},
	},
	{
		Name: "nested-txn-unchecked",
		What: "Nobody asks whether the operations of a nested transaction are permitted (GHSA-rfx7-8w68-q57q).",
		Edits: []mutant.Edit{{File: "storage/apply/needs.go",
			Old: "	for op := range EachOp(r) {\n",
			New: "	for _, op := range append(r.GetSuccess()[:len(r.GetSuccess()):len(r.GetSuccess())], r.GetFailure()...) {\n"}},
	},
	{
		Name: "previous-value-told",
		What: "A put in a transaction tells the previous value to somebody who may only write the key (CVE-2026-44283).",
		Edits: []mutant.Edit{{File: "storage/apply/needs.go",
			Old: "			addPut(&n, o.RequestPut)\n", New: "			addWrite(&n, auth.Range{Key: o.RequestPut.GetKey()}, false)\n"}},
	},
	{
		Name: "other-branch-unchecked",
		What: "Only the branch that is taken has to be permitted: a refusal tells what the compares have found.",
		Edits: []mutant.Edit{{File: "storage/apply/needs.go",
			Old: "	for op := range EachOp(r) {\n", New: "	for op := range EachOp(&pb.TxnRequest{Success: r.GetSuccess()}) {\n"}},
	},
	{
		Name: "gap-permitted",
		What: "Permissions for two ranges with a gap between them allow a range across it.",
		Edits: []mutant.Edit{{File: "storage/auth/ranges.go",
			Old: "		case bytes.Compare(last.to, next.from) < 0:\n", New: "		case len(next.from) == 0:\n"}},
	},
	{
		Name: "touching-ranges-apart",
		What: "Permissions for two ranges that touch do not allow a range across the bound.",
		Edits: []mutant.Edit{{File: "storage/auth/ranges.go",
			Old: "		case bytes.Compare(last.to, next.from) < 0:\n", New: "		case bytes.Compare(last.to, next.from) <= 0:\n",
		}, {File: "storage/auth/ranges.go",
			Old: "				if order > 0 {\n", New: "				if order >= 0 {\n"}},
	},
	{
		Name: "proof-outlives-user",
		What: "Whoever has proved to be a user who was deleted since is taken for the next one of that name.",
		Edits: []mutant.Edit{{File: "storage/auth/user.go",
			Old: "	u.Credentials = c.State.Revision\n",
			New: "	if s.User(u.Name) != nil {\n		u.Credentials = c.State.Revision\n	}\n"}},
	},
	{
		Name: "late-write-without-name",
		What: "A write without a name is carried out after authentication was switched on, because the member that proposed it did not know " +
			"that yet.",
		Edits: []mutant.Edit{{File: "storage/apply/caller.go", Old: "		return ErrNoName\n", New: "		return nil\n"}},
	},
	{
		Name: "users-below-their-level",
		What: "A command about users is carried out at a level at which earlier builds take part, to which it is unknown: histories differ.",
		Edits: []mutant.Edit{{File: "storage/apply/auth.go",
			Old: "	if m.roster.get().Level < levelUsers {\n", New: "	if m.roster.get().Level < levelMembers {\n"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestUsersNeedTheirLevel"},
	},
}
