package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// Who may do what is decided by the users of a view: a read by those of the view that it reads, a write by those at its place in the log.
// This file asks before that, with the view that this member has, so that a call which may not be made never reaches the Raft log.
//
// While authentication is off, a call costs one look at the view, and nobody needs a name.

// call is what a service needs to know of who calls it while authentication is on.
type call struct {
	member bool // it is this member itself, which may do everything
	shown  credentials
	// proof says who that is. It is set before the service gets the call, and counts for as long as the user has the same password: a stream
	// does not end with its token.
	proof token.Statement
	needs auth.Needs
	// own reports whether the request is about the user who makes it. Then it needs no permission. It may be nil.
	own func(s *auth.State, user string) bool
}

type callKey struct{}

// permit decides whether a call may be made, and returns the context for its service.
func (a *api) permit(ctx context.Context, rule methodRule, req any) (context.Context, error) {
	v := a.node.View()
	if rule.access == byAll || v != nil && !v.Auth.Enabled || v == nil && rule.access == byUser {
		return ctx, nil
	}
	if v == nil {
		return ctx, toStatus(raftnode.ErrNotReady)
	}
	c := &call{shown: credentialsOf(ctx), proof: inheritedProof(ctx)}
	switch rule.access {
	case byRoot:
		c.needs.Root = true
	case byRequest:
		c.needs = needsOf(req)
	case byName:
		c.needs.Root, c.own = true, ownOf(req)
	}
	ctx = context.WithValue(ctx, callKey{}, c)
	var err error
	c.proof, err = a.decide(ctx, c.needs)
	return ctx, err
}

// needsOf lists what a request needs. Those of streams say it later.
func needsOf(req any) auth.Needs {
	switch r := req.(type) {
	case *pb.RangeRequest:
		return apply.NeedsOfRange(r)
	case *pb.PutRequest:
		return apply.NeedsOfPut(r)
	case *pb.DeleteRangeRequest:
		return apply.NeedsOfDeleteRange(r)
	case *pb.TxnRequest:
		return apply.NeedsOfTxn(r)
	case *diagrpc.UsageRequest:
		key, end := r.Range()
		return auth.Needs{Read: []auth.Range{{Key: key, End: end}}}
	case *pb.AlarmRequest:
		return auth.Needs{Root: r.GetAction() != pb.AlarmRequest_GET}
	case nil:
		return auth.Needs{}
	}
	return auth.Needs{Root: true}
}

// ownOf is for requests that everybody may make about himself, or about a role that he has.
func ownOf(req any) func(*auth.State, string) bool {
	switch r := req.(type) {
	case *pb.AuthUserGetRequest:
		return func(_ *auth.State, user string) bool { return user == r.GetName() }
	case *pb.AuthRoleGetRequest:
		return func(s *auth.State, user string) bool { u := s.User(user); return u != nil && u.HasRole(r.GetRole()) }
	}
	return nil
}

// decide asks whether the caller of ctx may do something, and returns who that is, as far as it is known.
//
// A refusal is confirmed by a linearizable read: this member may not have applied a new user, a permission, the key that signed the
// token, or that authentication was disabled. Without a leader no read can succeed, so a caller with no credentials or an invalid token
// is then refused from the local view.
func (a *api) decide(ctx context.Context, n auth.Needs) (token.Statement, error) {
	c, v := callOf(ctx), a.node.View()
	if v == nil {
		return token.Statement{}, toStatus(raftnode.ErrNotReady)
	}
	who, err := a.allows(v, c, n)
	if err == nil || c == nil {
		a.renewToken(c)
		return who, toStatus(err)
	}
	if unidentified := !c.shown.any() || errors.Is(err, token.ErrInvalid); unidentified && !a.leadership.await(ctx) {
		return who, toStatus(err)
	}
	if v, err = a.node.Read(ctx); err == nil {
		who, err = a.allows(v, c, n)
	}
	return who, toStatus(err)
}

// renewToken counts a request on an open stream, such as a keep-alive, as a use of the stream's token. The result does not matter: the
// stream was authenticated when it was opened.
func (a *api) renewToken(c *call) {
	if c != nil && c.proof.User != "" && c.shown.token != "" {
		_, _ = a.tokens.Check(c.shown.token)
	}
}

// asMember returns a context for what this member does of its own accord, such as answering a probe.
func asMember(ctx context.Context) context.Context {
	return context.WithValue(ctx, callKey{}, &call{member: true})
}

// withNeeds returns a context for a call whose request has come by now, and needs more than a name. Authentication may have been off when the
// call began.
func withNeeds(ctx context.Context, n auth.Needs) context.Context {
	next := call{shown: credentialsOf(ctx)}
	if c := callOf(ctx); c != nil {
		next = *c
	}
	next.needs = n
	return context.WithValue(ctx, callKey{}, &next)
}

func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// allows decides by the users of a view.
func (a *api) allows(v *apply.View, c *call, n auth.Needs) (who token.Statement, err error) {
	switch {
	case !v.Auth.Enabled:
		return who, nil
	case c == nil:
		return who, errSwitchedOn
	case c.member:
		return who, nil
	}
	if who, err = a.identify(v, c); err != nil || v.Auth.Allows(who.User, n) || c.own != nil && c.own(v.Auth, who.User) {
		return who, err
	}
	return who, rpctypes.ErrGRPCPermissionDenied
}

// errSwitchedOn answers a call that began while authentication was off. Clients repeat it, and show who they are.
var errSwitchedOn = status.Error(codes.Unavailable, "etcdserver: authentication was enabled during the request")

// identify returns who the caller is, as far as the users of a view know.
func (a *api) identify(v *apply.View, c *call) (who token.Statement, err error) {
	switch {
	case c.proof.User != "":
		who = c.proof
	case c.shown.token != "":
		if who, err = a.tokens.Check(c.shown.token); err != nil {
			return token.Statement{}, err
		}
	case c.shown.name != "":
		who = token.Statement{User: c.shown.name, Revision: apply.ByCertificate}
	default:
		return who, rpctypes.ErrGRPCUserEmpty
	}
	if who.Revision != apply.ByCertificate && !v.Auth.StillIs(who.User, who.Revision) {
		return token.Statement{}, rpctypes.ErrGRPCInvalidAuthToken
	}
	return who, nil
}

// signature says on whose behalf a write is proposed: its place in the log decides whether it may be carried out. It is nil while
// authentication is off.
func (a *api) signature(ctx context.Context) (*pb.RequestHeader, error) {
	v, c := a.node.View(), callOf(ctx)
	switch {
	case v == nil || !v.Auth.Enabled:
		return nil, nil
	case c == nil:
		return nil, errSwitchedOn
	case c.member:
		return apply.ByMember(), nil
	}
	return &pb.RequestHeader{Username: c.proof.User, AuthRevision: c.proof.Revision}, nil
}

// forRoot serves a request through HTTP only to the role root while authentication is on. Its token comes in the header Authorization.
func (a *api) forRoot(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := metadata.AppendToOutgoingContext(r.Context(), rpctypes.TokenFieldNameSwagger, r.Header.Get("Authorization"))
		if _, err := a.permit(ctx, methodRule{access: byRoot}, nil); err != nil {
			http.Error(w, errorText(err), runtime.HTTPStatusFromCode(status.Code(err)))
			return
		}
		next(w, r)
	})
}
