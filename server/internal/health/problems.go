// Package health reports the state of one member: the problems that Status lists, the HTTP endpoints /health, /livez and /readyz, and
// gRPC health checks. It uses only what the member knows itself; package diagnosis judges the whole cluster.
//
// A new problem is a line in [Checker.OwnProblems]. Status and the web UI then show it, and the diagnosis gets it with its kind. A
// problem fails no probe unless a check in probes.go tests for it.
package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/certs"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/audit"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Node is the member's Raft node.
type Node interface {
	rpc.Node
	// ReadAuth succeeds once a quorum has confirmed that this member has all committed entries.
	ReadAuth(ctx context.Context) (*auth.State, error)
}

// Checker collects the problems of a member's components. It has no state of its own.
type Checker struct {
	MemberID     uint64
	Node         Node
	Quota        *limits.Quota
	SplitGuard   *bootstrap.Guard
	FenceProblem string
	Certificates []*certs.Side
	Audit        *audit.Log // may be nil
	Tokens       token.Tokens
	// Drill describes the faults that a drill injects now, or returns "".
	Drill func() string
	// OldPeers describes the peers that are refused for their release.
	OldPeers func() []string
	// Read reads a key as a client would. /health waits for it for at most ReadTimeout.
	Read        func(ctx context.Context, serializable bool) error
	ReadTimeout time.Duration
	// Condition says which probes fail. Read does not pass the gate.
	Condition func() failover.Condition
	Metrics   *metrics.Metrics
	Logger    hclog.Logger
}

// Problems returns the errors of a Status response.
func (c *Checker) Problems(s raftnode.Status) []string {
	return append(c.summary(s), Texts(c.OwnProblems(s))...)
}

// PublicProblems is Problems for a caller that may be anonymous. It names no file and no other member.
func (c *Checker) PublicProblems(s raftnode.Status) []string {
	own := slices.DeleteFunc(c.OwnProblems(s), func(p *peerpb.Problem) bool {
		return p.Kind != peerpb.Problem_DISK_STALL && p.Kind != peerpb.Problem_LOW_SPACE && p.Text != notServingYet
	})
	return append(c.summary(s), Texts(own)...)
}

const notServingYet = apiext.NotCaughtUp + ", so it serves no clients yet"

// summary lists the problems that [Checker.OwnProblems] leaves out.
func (c *Checker) summary(s raftnode.Status) (found []string) {
	if s.Leader == 0 {
		found = append(found, rpctypes.ErrorDesc(rpctypes.ErrGRPCNoLeader))
	}
	for _, alarm := range c.alarms() {
		found = append(found, alarmText(alarm))
	}
	if s.Obstacle.Stuck() && s.Obstacle != peerpb.Obstacle_DISK_STALLED { // OwnProblems has the stall
		found = append(found, diagnosis.Describe(s.Obstacle))
	}
	if s.Damage != "" && c.Node.View() == nil { // OwnProblems has the cause
		found = append(found, apiext.Rebuilding)
	}
	return found
}

// OwnProblems leaves out the obstacle and the alarms.
func (c *Checker) OwnProblems(s raftnode.Status) []*peerpb.Problem {
	stall, space, behind, oldPeers := "", "", "", ""
	if errors.Is(c.Condition().Probe(failover.ReadProbe), failover.ErrCatchingUp) {
		behind = notServingYet
	}
	if v := c.Node.View(); s.LowOnSpace && (v == nil || !v.HasAlarm(apply.Alarm{Member: s.MemberID, Type: pb.AlarmType_NOSPACE})) {
		space = "disk is nearly full"
	}
	if s.DiskStall > 0 {
		stall = fmt.Sprintf("disk stalled for %.1f s", s.DiskStall.Seconds())
	}
	if old := c.OldPeers(); len(old) > 0 {
		oldPeers = "refuses " + display.List(old) + " for running " + transport.OldRelease
	}
	return slices.Concat(
		ProblemsOf(peerpb.Problem_OLD_PEER, oldPeers),
		ProblemsOf(peerpb.Problem_QUOTA, c.Quota.Notice(c.Node.View())),
		ProblemsOf(peerpb.Problem_DISK_STALL, stall),
		ProblemsOf(peerpb.Problem_LOW_SPACE, space),
		ProblemsOf(peerpb.Problem_CORRUPTION, s.Damage, s.Dispute),
		ProblemsOf(peerpb.Problem_MEMBERSHIP_CHANGE, unsettledNotice(s)),
		ProblemsOf(peerpb.Problem_DRILL, c.Drill()),
		ProblemsOf(peerpb.Problem_SPLIT_CLUSTER, c.SplitGuard.Problems()...),
		ProblemsOf(peerpb.Problem_CERTIFICATE, c.CertificateProblems()...),
		ProblemsOf(peerpb.Problem_OTHER, behind, c.FenceProblem),
		ProblemsOf(peerpb.Problem_OTHER, c.Audit.Problems()...),
		ProblemsOf(peerpb.Problem_OTHER, c.Tokens.Problems()...),
	)
}

// ProblemsOf returns a problem of that kind for each text that is not empty.
func ProblemsOf(kind peerpb.Problem_Kind, texts ...string) (problems []*peerpb.Problem) {
	for _, text := range texts {
		if text != "" {
			problems = append(problems, &peerpb.Problem{Kind: kind, Text: text})
		}
	}
	return problems
}

// Texts returns the text of each problem.
func Texts(problems []*peerpb.Problem) (texts []string) {
	for _, p := range problems {
		texts = append(texts, p.Text)
	}
	return texts
}

// alarms returns the replicated alarms of this member's view.
func (c *Checker) alarms() []apply.Alarm {
	if v := c.Node.View(); v != nil {
		return v.Alarms
	}
	return nil
}

// WithQuotaAlarm adds NOSPACE while the quota rejects writes, as monitoring for etcd expects. That alarm is not replicated, and ends by itself.
func (c *Checker) WithQuotaAlarm(alarms []apply.Alarm) []apply.Alarm {
	own := apply.Alarm{Member: c.MemberID, Type: pb.AlarmType_NOSPACE}
	if !c.Quota.Exhausted(c.Node.View()) || slices.Contains(alarms, own) {
		return alarms
	}
	return append(slices.Clip(alarms), own)
}

// alarmText is an alarm as Status lists it: without a member ID if it has none.
func alarmText(a apply.Alarm) string {
	if a.Member == 0 {
		return "alarm:" + a.Type.String()
	}
	return fmt.Sprintf("memberID:%d alarm:%s", a.Member, a.Type)
}

// Stuck returns an error if writes through a member make no progress. A full disk is no reason, because it has the NOSPACE alarm, and
// operators must still reach the cluster to free space.
func Stuck(n rpc.Node) error {
	o := n.Status().Obstacle
	if !o.Stuck() {
		return nil
	}
	if v := n.View(); v != nil && len(v.AlarmsOf(pb.AlarmType_NOSPACE)) > 0 {
		return nil
	}
	return status.Error(codes.Unavailable, "writes time out: "+diagnosis.Describe(o))
}

// CertificateProblems lists the certificates and keys that an operator has to fix now.
func (c *Checker) CertificateProblems() (found []string) {
	for _, side := range c.Certificates {
		found = append(found, side.Problems()...)
	}
	return found
}

// CertificateWarnings lists the certificates that expire soon.
func (c *Checker) CertificateWarnings() (found []string) {
	for _, side := range c.Certificates {
		found = append(found, side.Warnings()...)
	}
	return found
}

// FileProblems counts the problems with each kind of file, for the metrics. Alerts on it must fire before a certificate expires.
func (c *Checker) FileProblems() map[string]int {
	return map[string]int{
		"certificates": len(c.CertificateProblems()) + len(c.CertificateWarnings()),
		"audit-log":    len(c.Audit.Problems()),
		"token-keys":   len(c.Tokens.Problems()),
	}
}

// unsettledNotice describes a membership change that is overdue. Only the leader knows which members it waits for.
func unsettledNotice(s raftnode.Status) string {
	switch {
	case s.Unsettled < raftnode.SettlingPatience:
		return ""
	case s.WaitsFor == "":
		return fmt.Sprintf("a membership change has been pending for %v", s.Unsettled)
	}
	return fmt.Sprintf("a membership change has been pending for %v: waiting for %s", s.Unsettled, s.WaitsFor)
}
