package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// wearBugs are about the measures that reduce disk writes.
var wearBugs = []Bug{
	{
		Name: "log-cut-at-applied",
		What: "The log is compacted up to the applied index, although the state file lags behind it: after a crash neither has the entries.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/compact.go",
				Old:  "return min(n.flush.durable, n.raw.BasicStatus().Applied) }",
				New:  "return n.raw.BasicStatus().Applied }",
			},
			{
				File: "raftnode/compact.go",
				Old:  "	lowest := n.flush.durable\n",
				New:  "	lowest := n.applied\n",
			},
		},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLogKeepsUnflushedEntries$"},
	},
	{
		Name: "full-disk-waits-for-interval",
		What: "A flush that found the disk full is retried only after the flush interval: writes stay rejected long after space is freed.",
		Edits: []mutant.Edit{{
			File: "raftnode/flush.go",
			Old:  "urgent := f.due || f.noSpace || ",
			New:  "urgent := f.due || ",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestFullDiskIsRetriedEverySecond$"},
	},
	{
		Name: "members-wait-for-interval",
		What: "A membership change reaches the state file only after the flush interval: a start after a crash checks its flags against old members.",
		Edits: []mutant.Edit{{
			File: "raftnode/reconfigure.go",
			Old:  "	n.flush.soon = n.flush.soon || old != nil\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestUrgentFlushes$"},
	},
	{
		Name: "seal-not-synced",
		What: "The end-of-log marker is not synced: until the next flush, a power loss makes a corrupt last write look like an incomplete one.",
		Edits: []mutant.Edit{{
			File: "raftnode/append.go",
			Old:  "		return n.disk.log.Sync()\n",
			New:  "		return nil\n",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestCorruptLastWriteIsDetectedBeforeTheFlush$"},
	},
	{
		Name: "late-commit-not-recorded",
		What: "A commit index that arrives after the seal is not written: a snapshot from a restarted member without a quorum lacks those writes.",
		Edits: []mutant.Edit{{
			File: "raftnode/append.go",
			Old:  "q.sealed && commit <= q.sealCommit",
			New:  "q.sealed",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestLoneSurvivorHasAllCommittedWrites$"},
	},
	{
		Name: "end-marker-trusted",
		What: "Zeros in a reused segment end the log although intact frames follow: a lost sector silently drops acknowledged entries.",
		Edits: []mutant.Edit{{
			File: "storage/wal/scan.go",
			Old:  "		if !s.endsAt(s.off, g) {\n",
			New:  "		g.found = g.found && !(s.seg.header.reused && g.dirtyFrom >= s.off+endMarkerSize)\n		if !s.endsAt(s.off, g) {\n",
		}},
		Test: &mutant.Test{Package: "storage/wal", Run: "^TestDamageInReusedSegment$"},
	},
	{
		Name: "checksum-without-segment-number",
		What: "Checksums do not depend on the segment's number: the old frames of a reused file are valid.",
		Edits: []mutant.Edit{{
			File: "storage/wal/crc.go",
			Old:  "	le.PutUint64(b[16:], number)\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "storage/wal", Run: "^TestOldFramesFailTheirChecksums$"},
	},
	{
		Name: "spare-written-before-rename",
		What: "A spare is overwritten before its rename is durable: after a power loss the old segment is back, with another one's header.",
		Edits: []mutant.Edit{{
			File: "storage/wal/compact.go",
			Old:  "		if err := l.fs.SyncDir(l.dir); err != nil {\n",
			New:  "		if len(l.spares) == 1 && l.spares[0] == name+spareSuffix && len(l.segments) == 2 {\n		} else if err := l.fs.SyncDir(l.dir); err != nil {\n",
		}},
		Test: &mutant.Test{Package: "storage/wal", Run: "^TestCrashImagesOfReusedSegments$"},
	},
	{
		Name: "spare-outlives-rebuild",
		What: "A spare is kept when the log is rebuilt and its segment numbers start again: the spare's old frames become valid.",
		Edits: []mutant.Edit{
			{
				File: "storage/wal/salvage.go",
				Old:  "sweep(f, dir, d.spares, nil)",
				New:  "sweep(f, dir, nil, nil)",
			},
			{
				File: "storage/wal/open.go",
				Old:  "sweep(f, dir, d.spares, nil)",
				New:  "sweep(f, dir, nil, nil)",
			},
			{
				File: "storage/wal/open.go",
				Old:  "	l.terms = r.terms\n",
				New:  "	l.terms, l.spares = r.terms, d.spares\n",
			},
		},
		Test: &mutant.Test{Package: "storage/wal", Run: "^TestRebuiltLogIgnoresOldSpares$"},
	},
	{
		Name: "scrub-reads-reused-segment",
		What: "The scrubber does not notice that the segment it reads was compacted and reused: it reports corruption in an intact log.",
		Edits: []mutant.Edit{{
			File: "storage/wal/scrub.go",
			Old:  "!ok && openErr == nil {",
			New:  "!ok && openErr != nil {",
		}},
		Test: &mutant.Test{Package: "storage/wal", Run: "^TestScrubOfSegmentThatIsReused$"},
	},
	{
		Name: "spares-fill-the-disk",
		What: "Spare segments are kept while the disk is nearly full.",
		Edits: []mutant.Edit{{
			File: "raftnode/compact.go",
			Old:  "n.renewal == nil && n.space.allows(uint64(n.cfg.SegmentBytes))",
			New:  "n.renewal == nil",
		}},
		Test: &mutant.Test{Package: "raftnode", Run: "^TestSparesAreRemoved$"},
	},
}
