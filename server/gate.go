package server

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// This file leads from the services to the node. Every write of keys passes propose, and every read of keys passes view. Watches, leases
// and membership changes have their own methods in [node].

// propose sends a write through the log. The node bounds the time that it may take. m may be nil.
func (a *api) propose(ctx context.Context, r *pb.InternalRaftRequest, m *metrics.Latency) (apply.Response, error) {
	start := time.Now()
	by, err := a.authz.Signature(ctx)
	if err != nil {
		return apply.Response{}, err
	}
	r.Header = by
	if err := ctx.Err(); err != nil { // a canceled write should not be proposed after its caller's next write
		return apply.Response{}, err
	}
	resp, err := a.node.Propose(ctx, r)
	if m != nil {
		m.Observe(start, err)
	}
	return resp, err
}

// readView answers a read from a linearizable view, or from the local one. An expensive read waits for its turn first.
func readView[T any](
	ctx context.Context, a *api, serializable bool, m *metrics.Latency, request any,
	read func(context.Context, *apply.View) (T, error),
) (resp T, err error) {
	start := time.Now()
	defer func() { m.Observe(start, err) }()
	v, err := a.view(ctx, serializable)
	for err == nil {
		began := time.Now()
		timing.Of(ctx).Lap(timing.Queue, began)
		cost := a.chargeRead(ctx, v.KV, request)
		if !serializable && workOf(cost) <= smallWork {
			a.heavyReads.pacer.Observe(pacing.Read, began.Sub(start))
		}
		resp, err = scheduled(ctx, a, v, cost, read)
		if m.Read != nil {
			m.Read.Observe(began, err)
		}
		if err == nil {
			return resp, nil
		}
		v, err = a.betterView(ctx, a.reportDamage(err), &serializable)
	}
	return resp, err
}

// betterView returns the view that a read is worth trying again with after err, or err. One that was overtaken by physical
// compaction is exchanged for the newest, which holds at least as much.
//
// A revision that this member has not reached may have been acknowledged by another one. Only a linearizable view tells,
// so a read of the local one gets it once; local is then unset.
func (a *api) betterView(ctx context.Context, err error, local *bool) (*apply.View, error) {
	switch {
	case errors.Is(err, mvcc.ErrStaleView):
		return a.view(ctx, true)
	case *local && errors.Is(err, mvcc.ErrFutureRevision):
		*local = false
		return a.view(ctx, false)
	}
	return nil, err
}

// view returns what a read may use.
func (a *api) view(ctx context.Context, serializable bool) (*apply.View, error) {
	if !serializable {
		v, err := a.node.Read(ctx)
		if err != nil && ctx.Err() == nil {
			a.metrics.ReadsFailed.Inc()
		}
		if err == nil {
			err = a.authz.Readable(ctx, v)
		}
		return v, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v := a.node.View()
	if v == nil {
		return nil, raftnode.ErrNotReady
	}
	return v, a.authz.Readable(ctx, v)
}

// reportDamage passes err on, and tells the member if it is about its disk.
func (a *api) reportDamage(err error) error {
	if errors.Is(err, backend.ErrDamaged) {
		a.node.Damaged(err)
	}
	return err
}
