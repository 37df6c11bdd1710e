package lifecycle

import (
	"regexp"
	"strings"
)

// Check names a property that a run verifies.
type Check string

const (
	// Procedure: every documented command and start works as documented, and a mistake is refused.
	Procedure Check = "the procedure works as documented"
	// Available: every member runs, serves and reports no error. No member panics or quarantines its state.
	Available Check = "every member is healthy"
	// Membership: every member lists the members of the model as voters.
	Membership Check = "the members match the model"
	// OneCluster: a write through any member is visible on all members, and no other process acknowledges a write.
	OneCluster Check = "only one cluster accepts writes"
	// Data: every member has the keys of the model, and a restored cluster has every key of its backup.
	Data Check = "the data matches the model"
	// Compression: a new cluster compresses, and one that began with --initial-compression=false only after the operator's command.
	Compression Check = "compression is enabled as the model says"
	// Revisions: a restored cluster, and a promoted observer, start above every earlier revision, and below 10^14.
	Revisions Check = "revisions are never reused"
	// Watchable: on every member, a watch from the oldest available revision replays the store.
	Watchable Check = "a watch from the first revision works"
	// Resync: a watch that resumes at a revision which a failover has lost ends as compacted, so that its client reads all keys again.
	Resync Check = "clients notice lost writes"
	// Users: every member has the users, roles and authentication setting of the model.
	Users Check = "the users match the model"
	// Access: every password and client certificate ever issued grants exactly what the model says.
	Access Check = "only valid credentials grant access"
	// Revocation: a revoked certificate receives no further data, also on connections that were already open.
	Revocation Check = "revocation ends open connections"
	// History: the drills' checkers accept the history of the workload.
	History Check = "the workload's history is consistent"
)

// check compares the cluster with the model. It runs after every step, while the workload continues.
func (r *run) check() {
	members := r.machinesNamed(r.model.members)
	r.checkOneCluster(members)
	for _, m := range members {
		r.checkMembership(m)
		r.checkData(m)
		r.checkUsers(m)
		r.checkAccess(m)
		r.checkWatchable(m)
	}
	r.checkCompression()
	r.checkWorkload(members)
	r.checkHealth(members)
}

// checkProcesses fails if a member has exited by itself.
func (r *run) checkProcesses() {
	for _, m := range r.members() {
		if m.mustRun && !m.process.Running() {
			lines := m.process.Lines()
			r.failf(Available, "%s has exited:\n%s", m, strings.Join(lines[max(0, len(lines)-3):], "\n"))
		}
	}
}

// alarming matches log lines that only a corrupt disk may cause. No step corrupts a disk.
var alarming = regexp.MustCompile(`panic|quarantined|state is (damaged|corrupt)|history (hash )?differs`)

func (r *run) checkLog(m *machine) {
	if r.runsEtcd(m) {
		return
	}
	for _, line := range m.process.Lines() {
		if alarming.MatchString(line) {
			r.failf(Available, "%s logged: %s", m, line)
		}
	}
}
