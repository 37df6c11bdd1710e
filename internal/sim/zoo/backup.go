package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// backupBugs are about backups that clients take. The simulator has none, so tests find them.
var backupBugs = []Bug{
	{
		Name: "backup-half-snapshot",
		What: "The SHA-256 of a snapshot is not compared: what was changed on its way replaces a good backup.",
		Edits: []mutant.Edit{{
			File: "internal/backup/snapfile/receive.go",
			Old:  "	case !bytes.Equal(t.hash.Sum(nil), t.last):\n",
			New:  "	case bytes.Equal(nil, t.hash.Sum(nil)):\n",
		}},
		Test: &mutant.Test{Package: "internal/backup/snapfile", Run: "TestChangedStream"},
	},
	{
		Name: "backup-of-damage",
		What: "Only the SHA-256 of a snapshot counts: that of a damaged member replaces a good backup, and no restore takes it.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/succession.go",
			Old:  "		if !continues(it, n.row, &kv) {\n",
			New:  "		if continues(it, n.row, &kv) && name < 0 {\n",
		}},
		Test: &mutant.Test{Package: "internal/backup", Run: "TestDamagedMember"},
	},
	{
		Name: "backup-other-history",
		What: "A continuous backup goes on although its source was restored from an older state: it has revisions of two histories.",
		Edits: []mutant.Edit{{
			File: "internal/backup/history.go",
			Old:  "	case key.Fingerprint(there.Number, there.Events) != tail:\n",
			New:  "	case key.Fingerprint(there.Number, there.Events).Revision != tail.Revision:\n",
		}},
		Test: &mutant.Test{Package: "internal/backup", Run: "TestNewChain"},
	},
	{
		Name: "backup-without-users",
		What: "A continuous backup never sees the auth version change: a restore has the users of the snapshot, and does not say so.",
		Edits: []mutant.Edit{{
			File: "internal/backup/poller.go",
			Old:  "	c.Answered = p.k.now()\n",
			New:  "	c.Answered, c.Auth = p.k.now(), cmp.Or(p.last.Auth, c.Auth)\n",
		}},
		Test: &mutant.Test{Package: "internal/backup", Run: "TestUsersAtEachPoint"},
	},
	{
		Name: "backup-repeats-unchecked",
		What: "A restore does not compare what it makes with what the backup says: versions and revisions may be others.",
		Edits: []mutant.Edit{{
			File: "storage/apply/repeat.go",
			Old:  " || !proto.Equal(made[i].KV, e.GetKv())",
			New:  " || !proto.Equal(e.GetKv(), e.GetKv())",
		}},
		Test: &mutant.Test{Package: "storage/convert", Run: "TestLaterDoesNotFollow"},
	},
	{
		Name: "backup-manifest-before-upload",
		What: "The manifest is uploaded before the segment that it covers: after a crash, the status promises revisions that are not stored.",
		Edits: []mutant.Edit{{
			File: "internal/backup/archive/writer.go",
			Old:  "	if err := w.Flush(ctx); err != nil {\n		return err\n	}\n	if w.IsTakenOver(ctx) {\n",
			New:  "	defer w.Flush(ctx)\n	if w.IsTakenOver(ctx) {\n",
		}},
		Test: &mutant.Test{Package: "internal/backup", Run: "TestEveryStateOfABucket"},
	},
	{
		Name: "backup-commits-half-an-upload",
		What: "An upload ends with its input, as one of unknown size does: half of a snapshot replaces a good object.",
		Edits: []mutant.Edit{{
			File: "internal/backup/snapfile/upload.go",
			Old:  "	defer upload.Abort()\n",
			New:  "	defer upload.Commit()\n",
		}, {
			File: "internal/backup/snapfile/upload.go",
			Old:  "to.Store.Create(ctx, ",
			New:  "to.Store.Create(context.WithoutCancel(ctx), ",
		}},
		Test: &mutant.Test{Package: "internal/backup/snapfile", Run: "TestFailedUploadKeepsTheObject"},
	},
	{
		Name: "backup-retention-deletes-one",
		What: "Retention deletes one expired chain for each new one: the chains that restarts have added are never deleted.",
		Edits: []mutant.Edit{{
			File: "internal/backup/retention.go",
			Old:  "	retiredPerChain = 2\n",
			New:  "	retiredPerChain = 1\n",
		}},
		Test: &mutant.Test{Package: "internal/backup", Run: "TestRetentionKeepsUpWithRestarts"},
	},
	{
		Name: "backup-instance-role-by-default",
		What: "Without other credentials, the metadata service is contacted although --s3-instance-role is not set.",
		Edits: []mutant.Edit{{
			File: "internal/backup/objstore/credentials.go",
			Old:  "	case instanceRole && p.settings",
			New:  "	case p.settings",
		}},
		Test: &mutant.Test{Package: "internal/backup/objstore", Run: "TestNoDefaultContactsAMetadataService"},
	},
}
