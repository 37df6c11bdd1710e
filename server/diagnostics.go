package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/internal/usage"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// diagnosticsServer is quorumkv.v1.Diagnostics.
type diagnosticsServer struct{ *api }

// Usage is scheduled like any other expensive read.
func (d diagnosticsServer) Usage(ctx context.Context, r *diagrpc.UsageRequest) (*diagrpc.UsageResponse, error) {
	if err := r.Validate(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	v, err := d.view(ctx, r.Serializable)
	if err != nil {
		return nil, toStatus(err)
	}
	resp, err := scheduled(ctx, d.api, v, v.KV.UsageCost(r.Range()), func(_ context.Context, v *apply.View) (*diagrpc.UsageResponse, error) {
		resp, err := usage.Summarize(v.KV, r)
		if err == nil {
			resp.Quota, resp.QuotaUsed, resp.LeaseBytes = max(d.limits.QuotaBytes, 0), quotaUsed(v), quotaUsed(v)-v.KV.LiveBytes()
		}
		return resp, err
	})
	return resp, toStatus(err)
}

// largestPrefix runs usage.Largest on the whole store as an expensive read. The caller must be allowed to read every key.
func (a *api) largestPrefix(ctx context.Context, v *apply.View) (*diagrpc.Entry, error) {
	cost := v.KV.UsageCost(new(diagrpc.UsageRequest).Range())
	return scheduled(ctx, a, v, cost, func(_ context.Context, v *apply.View) (*diagrpc.Entry, error) { return usage.Largest(v.KV) })
}
