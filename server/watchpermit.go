package server

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// A watcher needs to read its range when it is created, and for as long as it lasts. What is sent is no newer than the view that this member
// has published last, so its users decide.

// errWithdrawn ends a stream. Clients open another one, and are told for each watcher whether it may be.
var errWithdrawn = status.Error(codes.Unavailable, "etcdserver: a permission or token required by a watcher on this stream was "+
	"revoked or has expired")

func rangeOf(s *watch.Spec) auth.Range { return auth.Range{Key: []byte(s.Key), End: []byte(s.End)} }

// permitSpec decides about a watcher that is to be created.
func (s *watchStream) permitSpec(ctx context.Context, spec *watch.Spec) error {
	if !s.users().Enabled {
		return nil
	}
	_, err := s.decide(ctx, auth.Needs{Read: []auth.Range{rangeOf(spec)}})
	return err
}

// stillPermitted looks again at watchers that were permitted once. specs says what they want, and is only called if it matters.
func (s *watchStream) stillPermitted(ctx context.Context, specs func() []watch.Spec) error {
	v := s.node.View()
	if v == nil || !v.Auth.Enabled {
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
	if _, err := s.allows(v, c, needs); err != nil {
		return errWithdrawn
	}
	return nil
}

// isAboutCaller reports whether an error says who somebody is not, or what he may not do.
func isAboutCaller(err error) bool {
	for _, one := range []error{
		rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCPermissionDenied,
	} {
		if errors.Is(err, one) {
			return true
		}
	}
	return false
}
