package lifecycle

// The step of docs/disaster-recovery.md.

// recoverQuorum loses all members but one, and starts a new cluster from the survivor.
//
// The machines fail in two waves. After the first wave the remaining members are exactly a quorum, so the survivor has every write that
// is acknowledged from then on. A recovery keeps revisions, and so the workload's history continues through this step: the checkers
// verify that it loses no acknowledged write and no watch event.
var recoverQuorum = kind{
	name:     "recover",
	mistakes: []mistake{twice, interrupted, wrongDirectory},
	weight:   func(m *model) int { return weightIf(len(m.members) >= 3 && m.upToDate(), 3) },
	plan: func(m *model, c *choices) func(*run) {
		order, delay := pickSome(c, len(m.members), m.members), c.delay()
		c.describe("from %s, after the loss of %v", order[0], order[1:])
		m.derive(order[:1], m.contents)
		return func(r *run) {
			survivor, lost := r.machine(order[0]), r.machinesNamed(order[1:])
			r.crash(lost[:len(lost)/2]...)
			r.writeProbe(survivor)
			r.crash(lost[len(lost)/2:]...)
			for _, m := range lost {
				m.inService.Store(false)
			}
			r.checkRejectsWrite(survivor, "has lost its quorum")
			r.stop(survivor)

			var plan struct{ Token string }
			r.decode(r.succeed(offline("recover", survivor.dataDir, "--plan", "-w", "json")), &plan)
			target := r.freshPath("recovered")
			if c.mistake == wrongDirectory { // the token is valid for the directory of its plan only
				r.refused(offline("recover", lost[0].dataDir, "--accept-loss", plan.Token, "--to", target))
			}
			accept := offline("recover", survivor.dataDir, "--accept-loss", plan.Token, "--to", target)
			r.makeDirectories(accept, target, []string{target}, c.mistake, delay)
			survivor.dataDir, survivor.bootstrap.initialCluster = target, nil
			r.clusterID = 0
			r.start(survivor)

			if c.mistake == wrongDirectory {
				r.checkStaysOutside(lost[len(lost)-1], "is a member of the cluster that was lost")
			}
		}
	},
}
