package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// watchBugs are about what watchers are told.
var watchBugs = []Bug{
	{
		Name: "watch-lost-wakeup",
		What: "An event that arrives while a watcher's client is still reading is forgotten: the watcher waits for the next " +
			"one, and is told of progress beyond what it has seen.",
		Edits: []mutant.Edit{{
			File: "storage/watch/stream.go",
			Old:  "case d.Next <= revision || w.group.last >= d.Next:",
			New:  "case d.Next <= revision:",
		}},
	},
	{
		Name: "watch-rests-for-ever",
		What: "A stream that rests between rounds of events is not looked at when its rest is over: its watchers wait for the " +
			"next event.",
		Edits: []mutant.Edit{{
			File: "storage/watch/round.go",
			Old:  "			s.wake()\n",
			New:  "",
		}},
	},
	{
		Name: "watch-snapshot-gap",
		What: "A snapshot that replaces the state does not make idle watchers look at the revisions that came with it " +
			"(etcd #15271): events are missing.",
		Edits: []mutant.Edit{{
			File: "storage/watch/match.go",
			Old:  "				m.note(h.ranges.all[at], m.next.Main)\n",
			New:  "				_ = at\n",
		}},
	},
	{
		Name: "progress-ahead-of-events",
		What: "A request for progress is answered past the event stream (etcd #15220): the client takes a revision for seen " +
			"whose events are still to come.",
		Edits: []mutant.Edit{{
			File: "storage/watch/collect.go",
			Old:  "if w.Progress && w.complete {",
			New:  "if w.Progress {",
		}},
	},
	{
		Name: "watch-header-ahead-of-events",
		What: "A response names the store's revision although its batch ends earlier, so a client that resumes after it misses events.",
		Edits: []mutant.Edit{{
			File: "storage/watch/class.go",
			Old:  "Revision: next - 1,",
			New:  "Revision: w.revision,",
		}},
	},
	{
		Name: "watch-jumps-over-compaction",
		What: "A watcher whose next revision is compacted goes on at the compact revision instead of being canceled (etcd " +
			"#17529): events are missing.",
		Edits: []mutant.Edit{{
			File: "storage/watch/collect.go",
			Old:  "\t\t\td.Compacted = v.CompactRevision()\n",
			New:  "\t\t\td.Next = v.CompactRevision()\n",
		}},
	},
	{
		Name: "watch-before-its-start",
		What: "A watch from a revision that is still to come is given what happens before it (etcd #20221).",
		Edits: []mutant.Edit{{
			File: "storage/watch/stream.go",
			Old:  "		w.makeFuture()\n",
			New:  "		w.makeIdle()\n",
		}},
	},
	{
		Name: "watch-restored-below-start",
		What: "A snapshot that replaces the state moves watchers to the revision at which the old one ended, also those that " +
			"start later (etcd #20221).",
		Edits: []mutant.Edit{{
			File: "storage/watch/match.go",
			Old:  "		w.begin(m.target.Revision())\n",
			New: "		if old := h.matched.Revision(); !m.target.Recent(old + 1) {\n			w.start = old + 1\n		}\n" +
				"		w.begin(m.target.Revision())\n",
		}},
	},
	{
		Name: "watch-progress-before-start",
		What: "A watch from a revision that is still to come is told of progress below it (etcd #20221): a client that resumes " +
			"there gets what it did not want.",
		Edits: []mutant.Edit{{
			File: "storage/watch/notices.go",
			Old:  "!w.spoke && w.state == idle {",
			New:  "!w.spoke && (w.state == idle || w.state == future) {",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "TestNoticesOfTheFuture"},
	},
	{
		Name: "watch-now-is-late",
		What: "A watch from revision 0, which is from now on, begins with the newest change that was there already (Jepsen: an " +
			"edge that nobody had written down).",
		Edits: []mutant.Edit{{
			File: "storage/watch/stream.go",
			Old:  "		w.start = revision + 1\n",
			New:  "		w.start = revision\n",
		}},
	},
	{
		Name: "watch-previous-not-counted",
		What: "Previous values do not count towards the size of a batch, so a watch takes memory that was not reserved.",
		Edits: []mutant.Edit{{
			File: "storage/watch/class.go",
			Old:  "size += v.SizeBefore(e.KV.Key, e.Rev.Main)",
			New:  "size += 0",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "^TestLargeRevision$"},
	},
	{
		Name: "watch-splits-revision",
		What: "A batch that fills up in the middle of a revision keeps the first events of that revision.",
		Edits: []mutant.Edit{{
			File: "storage/watch/collect.go",
			Old:  ".Rev.Main >= p.next {",
			New:  ".Rev.Main > p.next {",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "^TestHub$"},
	},
	{
		Name: "watch-skips-large-revision",
		What: "A watcher that is refused the memory for a large revision continues after that revision.",
		Edits: []mutant.Edit{{
			File: "storage/watch/collect.go",
			Old:  "\tc.Large = large\n",
			New:  "\tc.Large = large\n\tfor _, d := range p.large.members {\n\t\td.Next = p.next + 1\n\t}\n",
		}},
	},
	{
		Name: "watch-index-misses-deletion",
		What: "History that is found through the index lacks the deletion of a key that was created again.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/changes.go",
			Old:  "if p.at < newer.main || newer.sub > 0",
			New:  "if newer.sub > 0",
		}},
		Test: &mutant.Test{Package: "storage/mvcc", Run: "^TestScanRanges$"},
	},
	{
		Name: "watch-wakes-one-step-only",
		What: "When an event wakes more watchers than fit into a step of the hub, the others stay idle and miss it.",
		Edits: []mutant.Edit{{
			File: "storage/watch/match.go",
			Old:  "\tfor m.changed.len() > 0 {\n\t\tif !b.spend() {\n",
			New:  "\tfor m.changed.len() > 0 {\n\t\tif !b.spend() {\n\t\t\th.ranges.putBack(m.changed.pop().group)\n",
		}},
	},
	{
		Name: "watch-hub-does-not-yield",
		What: "Waking or closing many watchers runs in one event of the Raft loop, which delays heartbeats.",
		Edits: []mutant.Edit{{
			File: "storage/watch/match.go",
			Old:  "return *b >= 0",
			New:  "return true",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "^TestStepsAreBounded$"},
	},
	{
		Name: "watch-reads-all-history",
		What: "A watcher that resumes on a quiet range reads all the history that it has missed.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/changes.go",
			Old:  "\tif !ok {\n\t\treturn v.Scan(",
			New:  "\tif !ok || !v.Recent(from) {\n\t\treturn v.Scan(",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "^TestResumeReadsOnlyItsRange$"},
	},
	{
		Name: "watchers-without-limit",
		What: "One stream can create watchers until the member runs out of memory.",
		Edits: []mutant.Edit{{
			File: "storage/watch/quota.go",
			Old:  "return s.limit == 0 ||",
			New:  "return s.limit >= 0 ||",
		}},
		Test: &mutant.Test{Package: "storage/watch", Run: "^TestMemoryLimit$"},
	},
}
