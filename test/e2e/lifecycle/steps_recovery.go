package lifecycle

import "time"

// The steps of docs/disaster-recovery.md.

// loseQuorum loses all members but one, and stops the survivor.
//
// The machines fail in two waves. After the first wave the remaining members are exactly a quorum, so the survivor has every write that
// is acknowledged from then on. The recovery has --exact-revisions, and so the workload's history continues through it: the checkers
// verify that it loses no acknowledged write and no watch event. siteFailover recovers with the default flags.
func (r *run) loseQuorum(survivor *machine, lost []*machine) {
	r.crash(lost[:len(lost)/2]...)
	r.writeProbe(survivor)
	r.crash(lost[len(lost)/2:]...)
	for _, m := range lost {
		m.inService.Store(false)
	}
	r.checkRejectsWrite(survivor, "has lost its quorum")
	r.stop(survivor)
}

// recoverQuorum starts a new cluster from the only survivor with "quorumctl recover".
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
			r.loseQuorum(survivor, lost)

			var plan struct{ Token string }
			r.decode(r.succeed(offline("recover", survivor.dataDir, "--plan", "-w", "json")), &plan)
			target := r.freshPath("recovered")
			if c.mistake == wrongDirectory { // the token is valid for the directory of its plan only
				r.refused(offline("recover", lost[0].dataDir, "--accept-loss", plan.Token, "--to", target))
			}
			accept := offline("recover", survivor.dataDir, "--accept-loss", plan.Token, "--to", target, "--exact-revisions")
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

// forceNewCluster starts the only survivor with --force-new-cluster added to its usual flags, which may still name the lost members.
//
// An operator who does it "twice" leaves the flag in the configuration, so that every restart in later steps has it too. With the wrong
// directory, the operator first forces a member of the healthy cluster, and afterwards starts a lost member again.
var forceNewCluster = kind{
	name:     "force-new-cluster",
	mistakes: []mistake{twice, interrupted, wrongDirectory},
	weight:   func(m *model) int { return weightIf(len(m.members) >= 3 && m.upToDate(), 3) },
	plan: func(m *model, c *choices) func(*run) {
		order, crashAfter, first := pickSome(c, len(m.members), m.members), 1+c.IntN(6), m.first
		c.describe("on %s, after the loss of %v", order[0], order[1:])
		m.derive(order[:1], m.contents)
		if first != order[0] {
			m.first = ""
		}
		return func(r *run) {
			survivor, lost := r.machine(order[0]), r.machinesNamed(order[1:])
			for _, m := range r.members() {
				if m.forcedDir != "" { // a flag that an earlier step has left acts again only after a start without it
					r.rollingRestart([]*machine{m}, func(m *machine) { m.forcedDir = "" })
				}
			}
			if c.mistake == wrongDirectory {
				r.rollingRestart(lost[:1], func(m *machine) {
					m.forcedDir = m.dataDir
					r.checkRefusesToStart(m, "is forced while its cluster has a quorum")
					m.forcedDir = ""
				})
			}
			id := r.memberID(survivor)
			r.loseQuorum(survivor, lost)

			survivor.forcedDir, survivor.exactRevisions = survivor.dataDir, true
			if c.mistake == interrupted {
				r.interruptStart(survivor, crashAfter, 10*time.Second) // the member first waits five seconds for its peers
			}
			r.start(survivor)
			survivor.exactRevisions = false
			r.checkNewClusterID(survivor)
			r.checkMemberID(survivor, id)
			if c.mistake == wrongDirectory {
				r.checkStaysOutside(lost[len(lost)-1], "is a member of the cluster that was lost")
			}
			// The check after the step finds a second change of the cluster ID.
			r.rollingRestart([]*machine{survivor}, func(m *machine) {
				if c.mistake != twice {
					m.forcedDir = ""
				}
			})
		}
	},
}
