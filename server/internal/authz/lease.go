package authz

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// A lease reveals its keys, and its end deletes them. So listing, renewing or revoking a lease takes a permission for all of its keys.
// A lease without keys takes none. The checks read a view, and never wait for the loop or the apply lane.

// PermitLeaseKeys decides whether the caller may read the keys that a lease has in a view.
func (a *Authorizer) PermitLeaseKeys(ctx context.Context, v *apply.View, id int64) error {
	who, err := a.allows(v.Auth, callOf(ctx), auth.Needs{})
	if err != nil || who.User == "" { // authentication is off, or the caller is the member itself
		return err
	}
	if allowed, _ := v.LeaseAccess(id, who.User, false); !allowed {
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

// MayWriteLease reports whether this member's own view permits a keep-alive or a revocation. If it does not, PermitLeaseWrite decides.
func (a *Authorizer) MayWriteLease(ctx context.Context, id int64) bool {
	v, c := a.Node.View(), callOf(ctx)
	if v == nil {
		return !a.enabled()
	}
	if !v.Auth.Enabled {
		return true
	}
	who, err := a.allows(v.Auth, c, auth.Needs{})
	if err != nil {
		return false
	}
	a.renewToken(c)
	allowed, found := v.LeaseAccess(id, who.User, true)
	return allowed && found
}

// PermitLeaseWrite decides after a linearizable read whether the caller may renew or revoke a lease: this member may not have applied
// the grant or a new permission yet.
func (a *Authorizer) PermitLeaseWrite(ctx context.Context, id int64) error {
	permit, err := a.LeaseWriteCheck(ctx)
	if err != nil {
		return err
	}
	return permit(id)
}

// LeaseWriteCheck makes the linearizable read of PermitLeaseWrite, and returns the check for any request that arrived before the call.
func (a *Authorizer) LeaseWriteCheck(ctx context.Context) (permit func(id int64) error, err error) {
	who, err := a.decide(ctx, auth.Needs{})
	if err != nil {
		return nil, err
	}
	if who.User == "" {
		return func(int64) error { return nil }, nil
	}
	v, err := a.read(ctx)
	if err != nil {
		return nil, err
	}
	return func(id int64) error {
		if allowed, _ := v.LeaseAccess(id, who.User, true); !allowed {
			return rpctypes.ErrGRPCPermissionDenied
		}
		return nil
	}, nil
}

// read returns a linearizable view in which the caller's credentials are still valid.
func (a *Authorizer) read(ctx context.Context) (*apply.View, error) {
	v, err := a.Node.Read(ctx)
	if err != nil {
		return nil, err
	}
	return v, a.Readable(ctx, v)
}

// PermitLeases decides whether the caller may see all of these leases. As in etcd, a list has all or none. A refusal is confirmed by a
// linearizable read.
func (a *Authorizer) PermitLeases(ctx context.Context, list []raftnode.LeaseStatus) error {
	if !a.enabled() {
		return nil
	}
	who, err := a.decide(ctx, auth.Needs{})
	if err != nil || who.User == "" {
		return err
	}
	refuses := func(v *apply.View) bool {
		return v == nil || slices.ContainsFunc(list, func(s raftnode.LeaseStatus) bool {
			allowed, _ := v.LeaseAccess(s.ID, who.User, false)
			return !allowed
		})
	}
	if !refuses(a.Node.View()) {
		return nil
	}
	v, err := a.read(ctx)
	if err == nil && refuses(v) {
		err = rpctypes.ErrGRPCPermissionDenied
	}
	return err
}
