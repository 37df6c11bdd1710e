package authz

import (
	"context"
	"errors"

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
func (a *Authorizer) PermitWatch(ctx context.Context, spec *watch.Spec) error {
	if !a.enabled() || a.Node.View() == nil { // without a state, RecheckWatches decides: a refusal here would end the watch permanently
		return nil
	}
	_, err := a.decide(ctx, auth.Needs{Read: []auth.Range{rangeOf(spec)}})
	return err
}

// RecheckWatches checks the existing watchers of a stream again. It calls specs only while authentication is on.
func (a *Authorizer) RecheckWatches(ctx context.Context, specs func() []watch.Spec) error {
	users := a.Node.Users()
	if users == nil || !users.Enabled {
		return nil
	}
	needs := auth.Needs{}
	for _, spec := range specs() {
		needs.Read = append(needs.Read, rangeOf(&spec))
	}
	c := callOf(ctx)
	if c != nil && c.proof.User == "" && len(needs.Read) == 0 { // the stream was opened without valid credentials, and receives nothing
		return nil
	}
	if _, err := a.allows(users, c, needs); err != nil {
		return ErrWithdrawn
	}
	return nil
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
