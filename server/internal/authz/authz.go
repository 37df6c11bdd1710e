// Package authz identifies the caller of a request and checks its permissions.
//
// [Authorizer.Permit] runs before every service, and puts the caller into the context. It checks against this member's view, so that a
// forbidden call never reaches the Raft log. That view may be stale, so the check that counts comes later:
//
//   - A read is checked against the view that it reads ([Authorizer.Readable]).
//   - A write carries its caller ([Authorizer.Signature]), and is checked when it is applied (package apply).
//   - A watcher is checked before each batch of events, and whenever users or roles change ([Authorizer.RecheckWatch]).
//
// The JSON gateway, the web UI, locks and elections call the member through an in-process connection. [InterceptUnary] and
// [InterceptStream] forward the original caller's credentials, so those calls never have more rights than that caller.
//
// While authentication is off, a check costs one look at the view.
package authz

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// Access says who may call a method while authentication is on.
type Access int

// The values of Access.
const (
	ByRequest     Access = iota // users with the permissions that the request needs
	ByLease                     // users with permission for the keys of a lease; the service checks that, because only the state has the keys
	ByName                      // the user that the request is about, and the role root
	ByUser                      // every user
	ByRoot                      // the role root
	ByAll                       // every client, even an anonymous one
	ByUserIfKnown               // like ByUser, but a caller that the member cannot check passes as [Unverified], and gets only what is public
)

// Node is the member's Raft node.
type Node interface {
	// View returns nil while the member has no state to serve. It must not block.
	View() *apply.View
	// Users returns the users of the last view, also while the state is being rebuilt. It returns nil before the first view.
	Users() *auth.State
	// Read returns a linearizable view.
	Read(ctx context.Context) (*apply.View, error)
}

// Authorizer authorizes the calls to one member. It has no state of its own.
type Authorizer struct {
	Node   Node
	Tokens token.Tokens
	// AwaitLeader reports whether the member has a leader. It may wait for an election.
	AwaitLeader func(ctx context.Context) bool
	// WatchDecided gets each watcher that is permitted, denied or revoked, for the audit log.
	WatchDecided func(ctx context.Context, keys auth.Range, err error)
}

// call describes the caller of a service. The context has one only if authentication was on when the call began.
type call struct {
	member bool // the caller is this member itself, which may do everything
	shown  credentials
	// proof is the verified identity. It is set before the service gets the call, and is valid while the user keeps its password, so a
	// stream outlives its token.
	proof token.Statement
	// hash is set for a watch stream, whose proof stays valid if the user gets the same password again.
	hash  []byte
	needs auth.Needs
	// own reports whether the request is about its own user, and so needs no permission. It may be nil.
	own func(s *auth.State, user string) bool
}

type callKey struct{}

// Permit checks a call, and returns the context for its service. req is nil for a stream.
func (a *Authorizer) Permit(ctx context.Context, access Access, req any) (context.Context, error) {
	v := a.Node.View()
	if access == ByAll || v != nil && !v.Auth.Enabled {
		return ctx, nil
	}
	if v == nil {
		return a.permitWithoutState(ctx, access)
	}
	c := &call{shown: credentialsOf(ctx), proof: inheritedProof(ctx)}
	switch access {
	case ByRoot:
		c.needs.Root = true
	case ByRequest:
		c.needs = NeedsOf(req)
	case ByName:
		c.needs.Root, c.own = true, ownOf(req)
	}
	ctx = context.WithValue(ctx, callKey{}, c)
	var err error
	c.proof, err = a.decide(ctx, c.needs)
	return ctx, err
}

// permitWithoutState is Permit for a member that is starting, joining or rebuilding its state. It serves only what every user may call, so
// that it can be diagnosed.
func (a *Authorizer) permitWithoutState(ctx context.Context, access Access) (context.Context, error) {
	if access != ByUser && access != ByUserIfKnown {
		return ctx, rpc.ToStatus(raftnode.ErrNotReady)
	}
	ctx, err := a.permitByLastUsers(ctx)
	if access == ByUserIfKnown && errors.Is(err, errCannotCheck) {
		return context.WithValue(ctx, unverifiedKey{}, true), nil
	}
	return ctx, err
}

// permitByLastUsers decides by the users of the last view. A member that has had none cannot know whether authentication is on. It admits
// only certificate users, which would pass in both cases.
func (a *Authorizer) permitByLastUsers(ctx context.Context) (context.Context, error) {
	users, c := a.Node.Users(), &call{shown: credentialsOf(ctx), proof: inheritedProof(ctx)}
	switch {
	case users == nil && c.shown.name == "":
		return ctx, errCannotCheck
	case users == nil || !users.Enabled:
		return ctx, nil
	}
	var err error
	if c.proof, err = a.allows(users, c, auth.Needs{}); errors.Is(err, token.ErrUnknownKey) { // the keys are part of the state
		return ctx, errCannotCheck
	}
	return context.WithValue(ctx, callKey{}, c), rpc.ToStatus(err)
}

var errCannotCheck = status.Error(codes.Unavailable, "this member has not loaded its data, so it cannot check who may see the cluster; "+
	"see its server log, or use another member")

type unverifiedKey struct{}

// Unverified reports whether Permit has admitted a call of the kind [ByUserIfKnown] without knowing its caller.
func Unverified(ctx context.Context) bool { return ctx.Value(unverifiedKey{}) != nil }

// Identify returns a context in which LogName names the caller of a request that is denied without Permit. It does not wait for a quorum.
func (a *Authorizer) Identify(ctx context.Context) context.Context {
	if !a.enabled() {
		return ctx
	}
	c := &call{shown: credentialsOf(ctx)}
	c.proof, _ = a.identify(a.Node.Users(), c) // a caller with invalid credentials has no name
	return context.WithValue(ctx, callKey{}, c)
}

// NeedsOf lists the permissions that a request needs. A stream has no request yet: see WithNeeds.
func NeedsOf(req any) auth.Needs {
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

// ownOf is for the requests that every user may make about itself or one of its roles.
func ownOf(req any) func(*auth.State, string) bool {
	switch r := req.(type) {
	case *pb.AuthUserGetRequest:
		return func(_ *auth.State, user string) bool { return user == r.GetName() }
	case *pb.AuthRoleGetRequest:
		return func(s *auth.State, user string) bool { u := s.User(user); return u != nil && u.HasRole(r.GetRole()) }
	}
	return nil
}

// decide checks whether the caller has the permissions n, and returns its identity if that is known.
//
// A refusal is confirmed by a linearizable read: this member may not have applied a new user, a permission, the key that signed the
// token, or that authentication was disabled. Without a leader no read can succeed, so a caller with no credentials or an invalid token
// is then refused from the local view.
func (a *Authorizer) decide(ctx context.Context, n auth.Needs) (token.Statement, error) {
	c, v := callOf(ctx), a.Node.View()
	if v == nil {
		return token.Statement{}, rpc.ToStatus(raftnode.ErrNotReady)
	}
	who, err := a.allows(v.Auth, c, n)
	if err == nil || c == nil {
		a.renewToken(c)
		return who, rpc.ToStatus(err)
	}
	if unidentified := !c.shown.any() || errors.Is(err, token.ErrInvalid); unidentified && !a.AwaitLeader(ctx) {
		return who, rpc.ToStatus(err)
	}
	if v, err = a.Node.Read(ctx); err == nil {
		who, err = a.allows(v.Auth, c, n)
	}
	return who, rpc.ToStatus(err)
}

// renewToken counts a request on an open stream, such as a keep-alive, as a use of the stream's token. The result does not matter: the
// stream was authenticated when it was opened.
func (a *Authorizer) renewToken(c *call) {
	if c != nil && c.proof.User != "" && c.shown.token != "" {
		_, _ = a.Tokens.Check(c.shown.token)
	}
}

// AsMember returns a context for the member's own requests, such as the read of a health check.
func AsMember(ctx context.Context) context.Context {
	return context.WithValue(ctx, callKey{}, &call{member: true})
}

// WithNeeds returns a context for a stream whose request has arrived and needs n. Authentication may have been off when the stream began.
func WithNeeds(ctx context.Context, n auth.Needs) context.Context {
	next := call{shown: credentialsOf(ctx)}
	if c := callOf(ctx); c != nil {
		next = *c
	}
	next.needs = n
	return context.WithValue(ctx, callKey{}, &next)
}

func (a *Authorizer) enabled() bool {
	users := a.Node.Users()
	return users != nil && users.Enabled
}

func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// allows checks a call against a set of users.
func (a *Authorizer) allows(users *auth.State, c *call, n auth.Needs) (who token.Statement, err error) {
	switch {
	case !users.Enabled:
		return who, nil
	case c == nil:
		return who, ErrSwitchedOn
	case c.member:
		return who, nil
	}
	if who, err = a.identify(users, c); err != nil || users.Allows(who.User, n) || c.own != nil && c.own(users, who.User) {
		return who, err
	}
	return who, rpctypes.ErrGRPCPermissionDenied
}

// ErrSwitchedOn ends a call that began while authentication was off. Clients repeat the call with their credentials.
var ErrSwitchedOn = status.Error(codes.Unavailable, "etcdserver: authentication was enabled during the request")

// identify verifies the caller's credentials against a set of users.
func (a *Authorizer) identify(users *auth.State, c *call) (who token.Statement, err error) {
	switch {
	case c.proof.User != "":
		who = c.proof
	case c.shown.token != "":
		if who, err = a.Tokens.Check(c.shown.token); err != nil {
			return token.Statement{}, err
		}
	case c.shown.name != "":
		who = token.Statement{User: c.shown.name, Revision: apply.ByCertificate}
	default:
		return who, rpctypes.ErrGRPCUserEmpty
	}
	if who.Revision != apply.ByCertificate && !users.StillIs(who.User, who.Revision) && !c.samePassword(users) {
		return token.Statement{}, rpctypes.ErrGRPCInvalidAuthToken
	}
	return who, nil
}

// Signature returns the header that names the caller of a write in the Raft log. It is nil while authentication is off.
func (a *Authorizer) Signature(ctx context.Context) (*pb.RequestHeader, error) {
	c := callOf(ctx)
	switch {
	case !a.enabled():
		return nil, nil
	case c == nil:
		return nil, ErrSwitchedOn
	case c.member:
		return apply.ByMember(), nil
	}
	return &pb.RequestHeader{Username: c.proof.User, AuthRevision: c.proof.Revision}, nil
}

// Readable checks the call's request against the users of the view that it is about to read.
func (a *Authorizer) Readable(ctx context.Context, v *apply.View) error {
	if !v.Auth.Enabled { // allows says the same, but callOf walks through the whole context first
		return nil
	}
	c, needs := callOf(ctx), auth.Needs{}
	if c != nil {
		needs = c.needs
	}
	_, err := a.allows(v.Auth, c, needs)
	return err
}

// IsRoot reports whether the caller may do everything, according to the users of a view.
func (a *Authorizer) IsRoot(ctx context.Context, v *apply.View) bool {
	_, err := a.allows(v.Auth, callOf(ctx), auth.Needs{Root: true})
	return err == nil
}

// Checked reports whether Permit has checked the call, which it does only while authentication is on.
func Checked(ctx context.Context) bool { return callOf(ctx) != nil }

// User returns the caller's user name. It is empty for an anonymous caller, and while authentication is off.
func User(ctx context.Context) string {
	if c := callOf(ctx); c != nil {
		return c.proof.User
	}
	return ""
}

// LogName is User for logs. While authentication is off, it returns the common name of the caller's certificate.
func LogName(ctx context.Context) string {
	if c := callOf(ctx); c != nil {
		return c.proof.User
	}
	return commonNameOf(ctx)
}
