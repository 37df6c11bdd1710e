package server

import (
	"context"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// staleWarning accompanies a read that has passed the closed gate with [apiext.WithStaleReads].
const staleWarning = "the member has not caught up since it started, so this result may be as old as its last stop"

// catchUpGate keeps clients from seeing the keys that a member had before its start. etcd serves no client until it has caught up, and
// programs such as Patroni, which act on serializable reads and watches, rely on that.
//
// The gate opens when the member has applied its first read index, which takes a quorum but no write. It never closes again: a member
// that is cut off later serves stale reads, as in etcd. While the gate is closed:
//
//   - etcd's Go client is sent to its next endpoint with every KV and Watch call.
//   - Serializable reads and watches wait. Writes and linearizable reads need not, because they wait for the Raft log anyway.
//   - Other services are not affected, so that operators can inspect and repair the member.
type catchUpGate struct {
	caughtUp <-chan struct{}
	disabled bool
	// redirects is false if redirection is switched off, or if there is no other member.
	redirects func() bool
	// retryAfter is how long a call of etcd's Go client waits before it tries its other endpoints again. All members may have been
	// starting when it tried them, and this member may be the one that never catches up.
	retryAfter time.Duration
}

func newCatchUpGate(a *api) *catchUpGate {
	member := &observed{a, a.node}
	return &catchUpGate{
		caughtUp: a.node.CaughtUp(), disabled: a.cfg.ServeBeforeCatchUp, retryAfter: a.cfg.ElectionTimeout,
		redirects: func() bool { return a.cfg.RedirectClients && len(member.Members()) > 1 },
	}
}

// behind reports whether the member has not caught up since it started.
func (g *catchUpGate) behind() bool {
	select {
	case <-g.caughtUp:
		return false
	default:
		return true
	}
}

// closed reports whether the gate holds calls back.
func (g *catchUpGate) closed() bool { return !g.disabled && g.behind() }

// diverts reports whether a new call should go to another member. clientv3 does not repeat a RangeStream.
func (g *catchUpGate) diverts(ctx context.Context, method string) bool {
	if !g.closed() || method == pb.KV_RangeStream_FullMethodName {
		return false
	}
	usesKeys := strings.HasPrefix(method, "/etcdserverpb.KV/") || method == pb.Watch_Watch_FullMethodName
	return usesKeys && failover.FromGoClient(ctx) && g.redirects()
}

// holdRead returns when a serializable read may be served, or with the status that ends it. It lets other requests pass.
func (g *catchUpGate) holdRead(ctx context.Context, method string, request any) error {
	if !g.behind() || !isSerializableRead(request) {
		return nil
	}
	if apiext.StaleReads(ctx) {
		apiext.SendWarnings(ctx, []string{staleWarning})
		return nil
	}
	return g.await(ctx, method)
}

// holdWatch returns a handler that waits for the gate first.
func (g *catchUpGate) holdWatch(next grpc.StreamHandler) grpc.StreamHandler {
	return func(srv any, stream grpc.ServerStream) error {
		if err := g.await(stream.Context(), pb.Watch_Watch_FullMethodName); err != nil {
			return err
		}
		return next(srv, stream)
	}
}

// await waits until the gate is open. As with etcd, only the client limits the wait.
func (g *catchUpGate) await(ctx context.Context, method string) error {
	if !g.closed() {
		return nil
	}
	defer func() { timing.Of(ctx).Lap(timing.Quorum, time.Now()) }()
	var retry <-chan time.Time
	if g.diverts(ctx, method) {
		retry = time.After(g.retryAfter)
	}
	select {
	case <-g.caughtUp:
		return nil
	case <-retry:
		return apiext.ErrRedirect
	case <-ctx.Done():
		return rpc.ToStatus(ctx.Err())
	}
}

func isSerializableRead(request any) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable
	case *pb.TxnRequest:
		return apply.TxnIsSerializable(r)
	}
	return false
}
