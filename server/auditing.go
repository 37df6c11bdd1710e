package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/audit"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// record writes down a call that has been answered, if there is an audit log. Requests through HTTP, and what a lock does for its client, are
// calls of the member to itself by then, and count as those of whoever caused them.
func (a *api) record(ctx context.Context, method string, req, resp any, err error) {
	if a.audit == nil {
		return
	}
	e := audit.Entry{Time: time.Now(), Caller: authz.LogName(ctx), Address: authz.Address(ctx), Method: method, Keys: subjectsOf(req), Result: err}
	if r, ok := resp.(interface{ GetHeader() *pb.ResponseHeader }); ok && err == nil {
		e.Revision = r.GetHeader().GetRevision()
	}
	a.audit.Record(e)
}

// recordWatch records the decision on one watcher. A stream carries many of them, and its end says nothing about their permissions.
func (a *api) recordWatch(ctx context.Context, keys auth.Range, err error) {
	a.record(ctx, pb.Watch_Watch_FullMethodName, keys, nil, err)
}

// recordForbidden records an HTTP request that is denied whatever the user's roles are, for example because of its origin.
func (a *api) recordForbidden(r *http.Request) {
	if a.audit != nil {
		a.record(a.authz.Identify(authz.FromHTTP(r)), r.URL.Path, nil, nil, rpctypes.ErrGRPCPermissionDenied)
	}
}

// subjectsOf lists what a request is about: keys, or the names of users, roles and members.
func subjectsOf(req any) []auth.Range {
	switch r := req.(type) {
	case auth.Range:
		return []auth.Range{r}
	case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *diagrpc.UsageRequest:
		n := authz.NeedsOf(r)
		return append(n.Write, n.Read...)
	case interface{ GetUser() string }: // also has a role
		return append(named(r.GetUser()), roleOf(req)...)
	case interface{ GetName() string }:
		return append(named(r.GetName()), roleOf(req)...)
	case interface{ GetRole() string }:
		return named(r.GetRole())
	case interface{ GetPeerURLs() []string }:
		return named(r.GetPeerURLs()...)
	case interface{ GetID() uint64 }:
		return named(fmt.Sprintf("%016x", r.GetID()))
	}
	return nil
}

func roleOf(req any) []auth.Range {
	if r, ok := req.(interface{ GetRole() string }); ok {
		return named(r.GetRole())
	}
	return nil
}

func named(names ...string) (list []auth.Range) {
	for _, n := range names {
		list = append(list, auth.Range{Key: []byte(n)})
	}
	return list
}
