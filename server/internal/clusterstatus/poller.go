package clusterstatus

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// A connected member counts as unreachable after pollTimeout without a response. A single check waits for examineTimeout,
	// because no later poll corrects its result.
	pollTimeout    = 1500 * time.Millisecond
	examineTimeout = 3 * time.Second
	retryInterval  = 100 * time.Millisecond
	// rateWindow is the period over which current rates are averaged.
	rateWindow = 5500 * time.Millisecond
)

// Poller remembers the members' responses from one poll to the next. It is not safe for concurrent use.
type Poller struct {
	reporter *Reporter
	members  map[uint64]*record
	local    raftnode.Status // at the end of the last poll
	commit   uint64          // the highest commit index before the last poll
	slot     int64           // in which the last hour was requested
}

// record is what the polls have found out about one member.
type record struct {
	member      apply.Member
	account     *peerpb.Account // its newest response
	at          time.Time       // the time of that response, or of the first poll
	unreachable bool
	skew        time.Duration // how far the time in its response was outside the poll
	hour        []*peerpb.Load
	loads       []reading // within rateWindow
}

type reading struct {
	at   time.Time
	load *peerpb.Load
}

// NewPoller returns a poller without any responses.
func (r *Reporter) NewPoller() *Poller { return &Poller{reporter: r, members: map[uint64]*record{}} }

// Poll asks all members, and returns the status of the cluster. It is meant to be called about once a second. If newHour is set, the
// result of [Poller.LastHour] has changed.
func (p *Poller) Poll(ctx context.Context) (s uiapi.ClusterStatus, newHour bool) {
	slot := slotOf(time.Now())
	newHour, p.slot, p.commit = slot != p.slot, slot, 0
	for _, m := range p.members {
		if !m.unreachable {
			p.commit = max(p.commit, m.account.GetCommit())
		}
	}
	first := len(p.members) == 0
	if p.ask(ctx, newHour); first {
		p.awaitProbes(ctx)
	}
	return p.judged(p.cluster(time.Now())), newHour
}

// judged returns the verdict of a survey in which this member is the only witness.
func (p *Poller) judged(c *diagnosis.Cluster) uiapi.ClusterStatus {
	return judge.Judge([]judge.Witness{{
		Status: &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: p.local.ClusterID, MemberId: p.local.MemberID}, Leader: p.local.Leader},
		Report: &diagrpc.Report{Findings: diagnosis.Findings(c), Status: p.status(c)},
	}}).Report.Status
}

// Examine checks the cluster once. It also returns the status that each reachable member has sent, by name. If largest is not nil, the
// findings may name keys and clients. When ctx ends, the members that have not responded count as unreachable.
func (r *Reporter) Examine(ctx context.Context, largest func() *diagrpc.Entry) (*diagrpc.Report, map[string]*peerpb.Account) {
	p := &Poller{reporter: r, commit: r.cfg.Member.Status().Commit}
	for start, retry := time.Now(), true; retry; {
		timedOut, missing := p.ask(ctx, largest != nil), false
		for _, m := range p.members {
			m.unreachable = m.account == nil
			missing = missing || m.unreachable
		}
		retry = missing && timedOut && time.Since(start) <= examineTimeout
	}
	p.awaitProbes(context.WithoutCancel(ctx))
	if ctx.Err() == nil { // a dial on a slow link becomes overdue later than a quick check may wait
		p.awaitProbes(context.WithoutCancel(ctx))
	}
	c := p.cluster(time.Now())
	s := p.status(c)
	c.Privileged, c.Largest = largest != nil, largest
	accounts := map[string]*peerpb.Account{}
	for _, m := range c.Members {
		if m.Account != nil {
			m.Account.Hour = p.members[m.RaftID].hour
			accounts[m.Name] = m.Account
		}
	}
	return &diagrpc.Report{Findings: diagnosis.Findings(c), Restricted: !c.Privileged, Status: s}, accounts
}

// awaitProbes asks again while the members test their volumes and links, so that slow ones do not look like failed ones.
func (p *Poller) awaitProbes(ctx context.Context) {
	for start := time.Now(); p.cluster(time.Now()).Probing() && time.Since(start) <= examineTimeout && ctx.Err() == nil; {
		time.Sleep(retryInterval)
		p.ask(ctx, false)
	}
}

// ask updates the records, and drops the records of removed members.
func (p *Poller) ask(ctx context.Context, withHour bool) (timedOut bool) {
	start := time.Now()
	responses := p.reporter.AskAll(ctx, &peerpb.TellRequest{Past: withHour})
	now, previous := time.Now(), p.members
	p.local, p.members = p.reporter.cfg.Member.Status(), make(map[uint64]*record, len(responses))
	for _, response := range responses {
		m := cmp.Or(previous[response.Member.ID], &record{at: now})
		m.update(response, start, now)
		if withHour && response.Err == nil {
			m.hour = response.Account.GetHour()
		}
		p.members[response.Member.ID] = m
	}
	return now.Sub(start) >= Timeout
}

// update records the result of a request that was sent at start.
func (m *record) update(r Response, start, now time.Time) {
	m.member = r.Member
	if r.Err != nil {
		m.unreachable = m.unreachable || status.Code(r.Err) == codes.Unavailable || now.Sub(m.at) >= pollTimeout
		return
	}
	at := time.UnixMilli(r.Account.GetTime())
	m.skew = max(0, start.Sub(at), at.Sub(now))
	if m.account.GetStarted() != r.Account.GetStarted() {
		m.loads = nil
	}
	m.account, m.at, m.unreachable = r.Account, now, false
	m.loads = append(m.loads, reading{now, r.Account.GetLoad()})
	m.loads = slices.DeleteFunc(m.loads, func(r reading) bool { return now.Sub(r.at) > rateWindow })
}
