package lifecycle

// The migration with a snapshot in docs/migrate-from-etcd.md.

// migrate moves the keys and users of etcd to a new cluster. The interruption is a forgotten client, which changes a key and then
// a role after the snapshot.
var migrate = kind{
	name:     "migrate",
	mistakes: restoreMistakes,
	weight:   func(m *model) int { return weightIf(m.onEtcd, 8) },
	plan: func(m *model, c *choices) func(*run) {
		const lateKey, lateValue = dataPrefix + "late", "written after the first snapshot"
		lateRole := &userScript{model: m}
		if c.mistake == interrupted {
			m.keys[lateKey] = lateValue
			lateRole.setRole("late", readOnly)
		}
		c.describe("from etcd ")
		how := planRestore(m, c, m.contents)
		if how.exactRevisions = c.oneIn(3); how.exactRevisions {
			c.scenarios = nil
			c.describe(" with --exact-revisions")
		}
		return func(r *run) {
			etcd, file := r.machine(etcdMachine), r.freshPath("etcd.db")
			r.stopWorkload()
			since := r.online("snapshot", "since", file)
			saveAgain := func(after string) {
				if result := r.try(since); result.Code != 1 {
					r.failf(Procedure, "%s exited with code %d after %s, want 1:\n%s%s", since, result.Code, after, result.Stdout, result.Stderr)
				}
				r.ctl("snapshot", "save", file)
			}
			r.ctl("snapshot", "save", file)
			if c.mistake == interrupted {
				r.ctl("put", lateKey, lateValue)
				saveAgain("a write")
				lateRole.run(noMistake)(r)
				saveAgain("a new role")
			}
			r.succeed(since)
			r.restore(file, r.read(etcd, "", r.snapshotRevision(file)), how)
			r.succeed(since)

			if c.mistake == wrongDirectory {
				spare := r.machine(r.model.spare()[0])
				own := spare.dataDir
				spare.server, spare.dataDir = r.current.Server, etcd.dataDir
				r.checkRefusesToStart(spare, "is started on the directory of a running etcd")
				spare.dataDir = own
			}
			r.stop(etcd)
		}
	},
}
