package server

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/internal/health"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// newUI returns the web UI of this member.
func newUI(a *api) *ui.UI {
	c := ui.Config{
		Member: &observed{a, a.node}, Calls: a.self.conn, Caller: uiCaller, Permit: a.permitUser, PermitAll: a.permitRoot,
		Watches: a.watches.List, Writes: a.cfg.UIWrites, TLS: a.clientTLS.Dialer(), Revocations: bootstrap.Certificates(a.clientTLS),
		Reporter: a.reporter, SlowRequests: a.slow.Recent, MaySeeAll: a.checkRoot, Forbidden: a.recordForbidden,
	}
	if a.drills != nil {
		c.Drills, c.AdmitDrill = a.cfg.Drills, func(r *http.Request, token string) bool { return a.drills.admits(r.Context(), token) }
	}
	return ui.New(c)
}

// uiCaller returns the context for the calls of a request to the web UI, which also shows the keys of a member that has not caught up.
func uiCaller(r *http.Request) context.Context { return apiext.WithInspection(authz.FromHTTP(r)) }

// permitUser lets every user's HTTP request pass. It records only a denial, because a stream asks before each event.
func (a *api) permitUser(ctx context.Context) (user string, err error) {
	if ctx, err = a.authz.Permit(ctx, authz.ByUser, nil); err != nil {
		a.record(ctx, authz.HTTPPath(ctx), nil, nil, err)
	}
	return authz.User(ctx), err
}

// permitRoot decides on an HTTP request that needs the role root, and records the decision.
func (a *api) permitRoot(ctx context.Context) error {
	ctx, err := a.authz.Permit(ctx, authz.ByRoot, nil)
	a.record(ctx, authz.HTTPPath(ctx), nil, nil, err)
	return err
}

// checkRoot is permitRoot for the optional parts of a response. Leaving them out denies no request.
func (a *api) checkRoot(ctx context.Context) error {
	_, err := a.authz.Permit(ctx, authz.ByRoot, nil)
	return err
}

// observed is this member as package clusterstatus and the web UI see it.
type observed struct {
	*api
	node
}

func (o *observed) Members() []apply.Member {
	if v := o.View(); v != nil {
		return v.Members
	}
	return o.surroundings.members()
}

func (o *observed) Ask(ctx context.Context, member uint64, q *peerpb.TellRequest) (*peerpb.Account, error) {
	return o.surroundings.askAccount(ctx, member, q)
}

func (o *observed) Account() *peerpb.Account {
	s := o.Status()
	pendingWrites, problems := o.monitor.volumes.Probe()
	problems = slices.Concat(problems, o.health.OwnProblems(s), health.ProblemsOf(peerpb.Problem_EXPIRY, o.health.CertificateWarnings()...))
	account := &peerpb.Account{
		Member: o.memberID, Version: o.cfg.Version, Leader: s.Leader, Term: s.Term, Commit: s.Commit, Applied: s.Applied,
		Learner: s.Learner, Ready: s.Ready, FileBytes: s.FileBytes, Load: o.Load(),
		Problems: health.Texts(problems), TypedProblems: problems, Obstacle: s.Obstacle, Vitals: o.vitals(s), Time: time.Now().UnixMilli(),
		Zone: o.cfg.Zone, LeaderPriority: new(o.cfg.leaderPriority()), LastTerm: s.LastTerm, LastIndex: s.Last,
	}
	account.Vitals.PendingWrites = pendingWrites
	if v := o.View(); v != nil {
		account.QuotaUsed, account.Quota = limits.QuotaUsed(v), max(0, o.cfg.QuotaBackendBytes)
		account.Keys, account.Revision, account.NoSpace = int64(v.KV.Keys()), v.KV.Revision(), v.NoSpace()
	}
	account.DiskFree, account.DiskSize = o.surroundings.disk()
	for _, side := range o.certificates() {
		for _, end := range side.Ends() {
			account.Certificates = append(account.Certificates, &peerpb.CertificateEnd{
				Side: string(side.Port()), What: end.What, End: end.Time.UnixMilli(), WarnFrom: end.WarnFrom.UnixMilli(),
			})
		}
	}
	if s.Hearing != nil {
		account.Lagging = map[uint64]int64{}
		for id, lag := range s.Hearing.Lagging {
			account.Lagging[id] = int64(lag.Seconds())
		}
		for _, silent := range s.Hearing.Silent {
			account.Silent = append(account.Silent, &peerpb.Silence{
				Member: silent.Member, Since: time.Now().Add(-silent.For).UnixMilli(), Longer: silent.Longer,
			})
		}
	}
	return account
}

func (o *observed) Load() *peerpb.Load { return o.metrics.Load() }
