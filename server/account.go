package server

import (
	"context"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// surroundings are what the page about this member needs beside the member's services.
type surroundings struct {
	// Version is that of the build.
	Version string
	// Members lists the members, also as long as there is no view. Default: those of the view.
	Members func() []apply.Member
	// Ask has another member say how it is. Required if there are others.
	Ask func(ctx context.Context, member uint64, q *peerpb.TellRequest) (*peerpb.Account, error)
	// Disk returns the space on the volume that has the data. Default: unknown.
	Disk func() (free, size uint64)
	// Connected reports whether the connection to a peer is up. Default: no events about peers are recorded.
	Connected func(member uint64) bool
}

// newUI makes the page about this member.
func newUI(a *api, cfg apiConfig) *ui.UI {
	c := ui.Config{
		Member: &observed{a, cfg.Surroundings}, Calls: a.self.conn, Caller: callerOf, Permit: a.permitUser, PermitAll: a.permitRoot,
		Watches: a.listWatches, Writes: cfg.PageWrites, TLS: cfg.DialTLS, Revocations: cfg.DialRevocations,
		Hosts:     slices.DeleteFunc(slices.Clone(cfg.Hosts), func(h string) bool { return h == "*" }),
		Connected: cfg.Surroundings.Connected, Renewals: a.renewals.lookUp,
	}
	if a.drills != nil {
		c.Drills, c.AdmitDrill = cfg.Rehearsals, func(r *http.Request, token string) bool { return a.drills.admits(token, r.RemoteAddr) }
	}
	return ui.New(c)
}

// callerOf returns a context in which a request's token counts for the calls that are made for it.
func callerOf(r *http.Request) context.Context {
	return metadata.AppendToOutgoingContext(r.Context(), rpctypes.TokenFieldNameSwagger, r.Header.Get("Authorization"))
}

// permitUser lets every user pass, as Status does.
func (a *api) permitUser(ctx context.Context) (user string, err error) {
	ctx, err = a.permit(ctx, methodRule{access: byUser}, nil)
	if c := callOf(ctx); c != nil {
		user = c.proof.User
	}
	return user, err
}

func (a *api) permitRoot(ctx context.Context) error {
	_, err := a.permit(ctx, methodRule{access: byRoot}, nil)
	return err
}

// observed is this member as the page sees it.
type observed struct {
	*api
	around surroundings
}

func (o *observed) Status() raftnode.Status { return o.node.Status() }
func (o *observed) View() *apply.View       { return o.node.View() }

func (o *observed) UsersChange() <-chan struct{} { return o.node.UsersChange() }

func (o *observed) Members() []apply.Member {
	if v := o.node.View(); v != nil {
		return v.Members
	}
	if o.around.Members == nil {
		return nil
	}
	return o.around.Members()
}

func (o *observed) Ask(ctx context.Context, member uint64, q *peerpb.TellRequest) (*peerpb.Account, error) {
	return o.around.Ask(ctx, member, q)
}

func (o *observed) Account() *peerpb.Account {
	s := o.node.Status()
	total, _ := o.sizes()
	problems := append(o.ownProblems(s), problemsOf(peerpb.Problem_EXPIRY, certificateWarnings(o.certs)...)...)
	account := &peerpb.Account{
		Member: o.header.memberID, Version: o.around.Version, Leader: s.Leader, Term: s.Term, Commit: s.Commit, Applied: s.Applied,
		Learner: s.Learner, Ready: s.Ready, FileBytes: total, Load: o.Load(),
		Problems: problemTexts(problems), TypedProblems: problems, Obstacle: s.Obstacle, Vitals: o.vitals(s), Time: time.Now().UnixMilli(),
	}
	if v := o.node.View(); v != nil {
		account.QuotaUsed, account.Quota = quotaUsed(v), max(0, o.limits.QuotaBytes)
		account.Keys, account.Revision = int64(v.KV.Keys()), v.KV.Revision()
	}
	if o.around.Disk != nil {
		account.DiskFree, account.DiskSize = o.around.Disk()
	}
	for _, side := range o.certs {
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
