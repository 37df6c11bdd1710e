package authz

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// A watcher needs permission to read its range for as long as it exists. No event is newer than this member's latest view, so the
// users of that view decide.

// ErrWithdrawn ends a watch stream. The client opens another one, on which each watcher is accepted or rejected.
var ErrWithdrawn = status.Error(codes.Unavailable, "etcdserver: a permission or token required by a watcher on this stream was "+
	"revoked or has expired")

func rangeOf(s *watch.Spec) auth.Range { return auth.Range{Key: []byte(s.Key), End: []byte(s.End)} }

// PermitWatch checks a new watcher.
func (a *Authorizer) PermitWatch(ctx context.Context, spec *watch.Spec) (err error) {
	keys := rangeOf(spec)
	if a.enabled() && a.Node.View() != nil { // without a state, RecheckWatch decides: a refusal here would end the watch permanently
		_, err = a.decide(ctx, auth.Needs{Read: []auth.Range{keys}})
	}
	a.WatchDecided(ctx, keys, err)
	return err
}

// WatchRevoked reports that a watcher ends because it has failed RecheckWatch.
func (a *Authorizer) WatchRevoked(ctx context.Context, spec *watch.Spec) {
	a.WatchDecided(ctx, rangeOf(spec), rpctypes.ErrGRPCPermissionDenied)
}

// ForWatch returns the context for a watch stream. Ending the stream for an unchanged password would lose the watches that cannot resume.
func (a *Authorizer) ForWatch(ctx context.Context) context.Context {
	c, users := callOf(ctx), a.Node.Users()
	if !HasToken(ctx) || !users.StillIs(c.proof.User, c.proof.Revision) {
		return ctx
	}
	bound := *c
	bound.hash = users.User(c.proof.User).Hash
	return context.WithValue(ctx, callKey{}, &bound)
}

func (c *call) samePassword(users *auth.State) bool {
	u := users.User(c.proof.User)
	return u != nil && len(c.hash) > 0 && bytes.Equal(c.hash, u.Hash) && c.proof.Revision >= users.Disabled
}

// HasToken reports whether the caller has presented a token while authentication is on.
func HasToken(ctx context.Context) bool { return Checked(ctx) && callOf(ctx).shown.token != "" }

// RecheckStream returns ErrWithdrawn if the identity of a stream is no longer valid.
func (a *Authorizer) RecheckStream(ctx context.Context) error {
	// A stream that was opened without valid credentials stays open, and receives nothing.
	if !a.enabled() || Checked(ctx) && User(ctx) == "" {
		return nil
	}
	if _, err := a.allows(a.Node.Users(), callOf(ctx), auth.Needs{}); err != nil {
		return ErrWithdrawn
	}
	return nil
}

// RecheckWatch reports whether an existing watcher is still permitted.
func (a *Authorizer) RecheckWatch(ctx context.Context, spec *watch.Spec) bool {
	if !a.enabled() {
		return true
	}
	_, err := a.allows(a.Node.Users(), callOf(ctx), auth.Needs{Read: []auth.Range{rangeOf(spec)}})
	return err == nil
}

// SameRights reports whether nothing that concerns a user differs between two states. States share their unchanged users and roles.
func SameRights(user string, old, current *auth.State) bool {
	u := current.User(user)
	return old != nil && old.Enabled == current.Enabled && old.Disabled == current.Disabled && old.User(user) == u &&
		(u == nil || !slices.ContainsFunc(u.Roles, func(name string) bool { return old.Role(name) != current.Role(name) }))
}

// IsRefusal reports whether an error rejects the caller's credentials or permissions.
func IsRefusal(err error) bool {
	for _, one := range []error{
		rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCPermissionDenied,
	} {
		if errors.Is(err, one) {
			return true
		}
	}
	return false
}
