package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// exportBugs are about snapshots for clients.
var exportBugs = []Bug{
	{
		Name: "export-without-flush",
		What: "A client gets the state of the last flush, and none is made for it: its snapshot lacks writes that were " +
			"acknowledged before it was asked for.",
		Edits: []mutant.Edit{
			{
				File: "raftnode/flush.go",
				Old:  "	retryAt time.Duration\n}\n",
				New:  "	retryAt time.Duration\n	last    *apply.Flush\n}\n",
			},
			{
				File: "raftnode/flush.go",
				Old:  "		f.backlog = s.machine.Backlog()\n",
				New:  "		f.backlog, s.last = s.machine.Backlog(), f.sealed\n",
			},
			{
				File: "raftnode/export.go",
				Old:  "	n.startFlush(func(f *apply.Flush) (err error) {\n",
				New: `	flush := n.startFlush
	if n.state.last != nil {
		flush = func(committed func(*apply.Flush) error, done func(error)) {
			n.afterFlush(func() { n.applyLane.Do(func() error { return committed(n.state.last) }, done) })
		}
	}
	flush(func(f *apply.Flush) (err error) {
`,
			},
		},
	},
	{
		Name: "export-pinned-late",
		What: "The file is pinned for a client some time after its flush: it may hold entries that came later, and is not the " +
			"state that the snapshot says it is.",
		Edits: []mutant.Edit{{
			File: "raftnode/export.go",
			Old: `	n.startFlush(func(f *apply.Flush) (err error) {
		e.state, err = f.Export()
		return err
	}, func(err error) {
`,
			New: `	late := func(done func(error)) {
		var sealed *apply.Flush
		n.startFlush(func(f *apply.Flush) error { sealed = f; return nil }, func(err error) {
			if err != nil || n.stopped {
				done(err)
				return
			}
			n.env.Clock.After(5*n.cfg.Tick, func() {
				e.state, err = sealed.Export()
				done(err)
			})
		})
	}
	late(func(err error) {
`,
		}},
	},
	{
		Name: "export-unverified",
		What: "Rows go to a client as the disk gives them, without a look at their checksums: a damaged value is in the snapshot, " +
			"which etcd restores without a word.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/export.go",
			Old:  "	if verify {\n",
			New:  "	if verify && len(stored) < checksumBytes {\n",
		}},
	},
	{
		Name: "export-of-compacted",
		What: "What a compaction has given up and not deleted yet goes to a client as well: old values come back with the snapshot.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/export.go",
			Old:  "	return at/64 < len(x.leftOut) && ",
			New:  "	return at < 0 && ",
		}},
	},
}
