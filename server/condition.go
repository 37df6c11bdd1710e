package server

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/raftnode"
)

// problems says what is wrong with this member, in the words that operators read.
func (a *api) problems(s raftnode.Status) (found []string) {
	if s.Leader == 0 {
		found = append(found, rpctypes.ErrorDesc(rpctypes.ErrGRPCNoLeader))
	}
	for _, alarm := range a.alarms() {
		found = append(found, alarmText(alarm))
	}
	return append(found, a.ownProblems(s)...)
}

// ownProblems leaves out what all members know: that there is no leader, and alarms.
func (a *api) ownProblems(s raftnode.Status) (found []string) {
	stall := ""
	if s.DiskStall > 0 {
		stall = fmt.Sprintf("disk stalled for %.1f s", s.DiskStall.Seconds())
	}
	for _, notice := range []string{
		a.limits.quotaNotice(a.node.View()), stall, s.Damage, s.Dispute, unsettledNotice(s), a.drills.notice(),
	} {
		if notice != "" {
			found = append(found, notice)
		}
	}
	found = append(found, a.splitGuard.problems()...)
	for _, kind := range fileKinds {
		found = append(found, a.fileProblems(kind)...)
	}
	return found
}

// fileKinds are the files that operators look after, as the metric of their problems calls them.
var fileKinds = []string{"certificates", "audit-log", "token-keys"}

// fileProblems says what an operator has to correct about files of one kind.
func (a *api) fileProblems(kind string) (found []string) {
	switch {
	case kind == "certificates":
		for _, side := range a.certs {
			found = append(found, side.Problems()...)
		}
	case kind == "audit-log":
		found = a.audit.Problems()
	case a.tokens != nil:
		found = a.tokens.Problems()
	}
	return found
}

// countFileProblems returns the number of problems for each kind of file, for the metrics.
func (a *api) countFileProblems() map[string]int {
	counts := map[string]int{}
	for _, kind := range fileKinds {
		counts[kind] = len(a.fileProblems(kind))
	}
	counts["certificates"] += len(certificateWarnings(a.certs)) // alerts on this metric must fire before a certificate expires
	return counts
}

// unsettledNotice says for whom a change of members has been waiting for too long. Only the leader knows their names.
func unsettledNotice(s raftnode.Status) string {
	switch {
	case s.Unsettled < raftnode.SettlingPatience:
		return ""
	case s.WaitsFor == "":
		return fmt.Sprintf("a membership change has been pending for %v", s.Unsettled)
	}
	return fmt.Sprintf("a membership change has been pending for %v: waiting for %s", s.Unsettled, s.WaitsFor)
}
