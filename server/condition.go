package server

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// problems says what is wrong with this member, in the words that operators read.
func (a *api) problems(s raftnode.Status) (found []string) {
	if s.Leader == 0 {
		found = append(found, rpctypes.ErrorDesc(rpctypes.ErrGRPCNoLeader))
	}
	for _, alarm := range a.alarms() {
		found = append(found, alarmText(alarm))
	}
	if s.Obstacle.Stuck() && s.DiskStall == 0 {
		found = append(found, diagnosis.Describe(s.Obstacle))
	}
	return append(found, problemTexts(a.ownProblems(s))...)
}

// ownProblems leaves out the obstacle and the alarms. Older builds classify these problems by the beginning of their texts.
func (a *api) ownProblems(s raftnode.Status) []*peerpb.Problem {
	stall, space := "", ""
	if v := a.node.View(); s.LowOnSpace && (v == nil || !v.HasAlarm(apply.Alarm{Member: s.MemberID, Type: pb.AlarmType_NOSPACE})) {
		space = "disk is nearly full"
	}
	if s.DiskStall > 0 {
		stall = fmt.Sprintf("disk stalled for %.1f s", s.DiskStall.Seconds())
	}
	return slices.Concat(
		problemsOf(peerpb.Problem_QUOTA, a.limits.quotaNotice(a.node.View())),
		problemsOf(peerpb.Problem_DISK_STALL, stall),
		problemsOf(peerpb.Problem_LOW_SPACE, space),
		problemsOf(peerpb.Problem_CORRUPTION, s.Damage, s.Dispute),
		problemsOf(peerpb.Problem_MEMBERSHIP_CHANGE, unsettledNotice(s)),
		problemsOf(peerpb.Problem_DRILL, a.drills.notice()),
		problemsOf(peerpb.Problem_SPLIT_CLUSTER, a.splitGuard.Problems()...),
		problemsOf(peerpb.Problem_CERTIFICATE, a.fileProblems("certificates")...),
		problemsOf(peerpb.Problem_OTHER, a.fenceFault),
		problemsOf(peerpb.Problem_OTHER, a.fileProblems("audit-log")...),
		problemsOf(peerpb.Problem_OTHER, a.fileProblems("token-keys")...),
	)
}

// problemsOf skips empty texts.
func problemsOf(kind peerpb.Problem_Kind, texts ...string) (problems []*peerpb.Problem) {
	for _, text := range texts {
		if text != "" {
			problems = append(problems, &peerpb.Problem{Kind: kind, Text: text})
		}
	}
	return problems
}

func problemTexts(problems []*peerpb.Problem) (texts []string) {
	for _, p := range problems {
		texts = append(texts, p.Text)
	}
	return texts
}

// stuck returns an error if writes through a member make no progress. A full disk is no reason, because it has the NOSPACE alarm, and
// operators must still reach the cluster to free space.
func stuck(n node) error {
	o := n.Status().Obstacle
	if !o.Stuck() {
		return nil
	}
	if v := n.View(); v != nil && len(v.AlarmsOf(pb.AlarmType_NOSPACE)) > 0 {
		return nil
	}
	return status.Error(codes.Unavailable, "writes time out: "+diagnosis.Describe(o))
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
