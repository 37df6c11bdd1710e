package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const checkVolumes = "Check the kernel log, and the volumes of the data directory and the WAL. If the disk does not recover, stop the member."

const (
	rescueFiles = "A restart would lose the member's data. First run `quorumctl snapshot save rescue.db`. Then move the original files back, or replace " +
		"the member."
	checkPermissions = "Check the owner, permissions and attributes of the directory, the kernel log, and whether the volume is read-only."
)

const endInjectedFaults = "A drill removes its faults when it ends. End a cut of a local cluster with `quorumkv cluster heal`."

const noTestWrite = "has not completed a timely test write to the volume of its "

// problemRules has the finding for each kind of problem that a member reports.
var problemRules = map[peerpb.Problem_Kind]struct {
	critical   bool
	rule, next string
}{
	peerpb.Problem_OTHER:             {false, "member-problem", "See the member's server log."},
	peerpb.Problem_DISK_STALL:        {true, "disk-stall", checkVolumes},
	peerpb.Problem_FILES_LOST:        {true, "data-directory", rescueFiles},
	peerpb.Problem_UNWRITABLE:        {true, "data-directory", checkPermissions},
	peerpb.Problem_LOW_SPACE:         {false, "disk-low", "Free space on its volume. The cluster rejects puts if it comes to depend on this member."},
	peerpb.Problem_DRILL:             {false, "drill", endInjectedFaults},
	peerpb.Problem_MEMBERSHIP_CHANGE: {true, "membership-change", "Start the members that the change is waiting for."},
	peerpb.Problem_SPLIT_CLUSTER:     {true, "split-cluster", "Compare the cluster IDs with `quorumctl endpoint status --cluster -w fields`."},
	peerpb.Problem_CORRUPTION:        {true, "corruption", "Follow the repair in the member's server log."},
	peerpb.Problem_CERTIFICATE:       {true, "certificate", "Correct the TLS files. The member reloads them without a restart."},
	peerpb.Problem_OLD_PEER:          {true, "old-release", transport.UpgradeStep},
	peerpb.Problem_EXPIRY:            {false, "certificate", "Renew the file and copy it to the member, which reloads it without a restart."},
}

// reportedProblems passes on what members have found themselves.
func reportedProblems(c *Cluster) (found []finding) {
	for _, m := range c.Members {
		for _, p := range m.Account.GetTypedProblems() {
			if p.Kind == peerpb.Problem_QUOTA {
				continue // the rule store reports it once, with its cause
			}
			r, known := problemRules[p.Kind]
			if !known { // from a newer build
				r = problemRules[peerpb.Problem_OTHER]
			}
			if m.Leads && (p.Kind == peerpb.Problem_DISK_STALL || p.Kind == peerpb.Problem_LOW_SPACE) {
				r.next += c.suggestLeader()
			}
			found = append(found, newFinding(r.critical, r.rule, m.Name, strings.TrimSuffix(p.Text, ".")+".", r.next))
		}
	}
	return found
}

// hungVolumes names the volume of a disk stall, and finds the stalls that no request has met yet.
func hungVolumes(c *Cluster) (found []finding) {
	for _, m := range c.Members {
		if volumes := m.pendingVolumes(vitals.ProbeTimeout); volumes != "" {
			next := "Check the kernel log, and whether the volume is frozen, read-only or overloaded."
			if m.Leads {
				next += c.suggestLeader()
			}
			found = append(found, newFinding(m.Votes && c.quorum().spare <= 0, "disk-stall", m.Name, noTestWrite+volumes+".", next))
		}
	}
	return found
}

// pendingVolumes names the volumes whose test write has been pending for at least a given time, unless the member knows why.
func (m Member) pendingVolumes(age time.Duration) string {
	if m.directoryProblem() != "" {
		return ""
	}
	var names []string
	for name, ms := range m.vitals().GetPendingWrites() {
		if ms >= age.Milliseconds() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return display.List(names)
}

// directoryProblem describes a lost or unwritable directory, or returns "".
func (m Member) directoryProblem() string {
	for _, p := range m.Account.GetTypedProblems() {
		if p.Kind == peerpb.Problem_FILES_LOST || p.Kind == peerpb.Problem_UNWRITABLE {
			return p.Text
		}
	}
	return ""
}

// cannotWrite reports whether the member's next write to its disk may hang or fail.
func (m Member) cannotWrite() bool { return m.diskHangs() || m.reports(peerpb.Problem_UNWRITABLE) }

// diskHangs reports whether a write of the member, or a test write, has taken too long.
func (m Member) diskHangs() bool {
	return m.reports(peerpb.Problem_DISK_STALL) || m.pendingVolumes(vitals.ProbeTimeout) != ""
}

func (m Member) reports(kind peerpb.Problem_Kind) bool {
	return slices.ContainsFunc(m.Account.GetTypedProblems(), func(p *peerpb.Problem) bool { return p.Kind == kind })
}

func (c *Cluster) anyReports(kind peerpb.Problem_Kind) bool {
	return slices.ContainsFunc(c.Members, func(m Member) bool { return m.reports(kind) })
}
