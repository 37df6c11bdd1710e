package server

import (
	"context"
	"encoding/json"
	"net/url"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/usage"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// quickTimeout is how long `quorumctl status` waits for a peer, unless 70 % of the election timeout is longer.
const quickTimeout = 700 * time.Millisecond

// diagnosticsServer is quorumkv.v1.Diagnostics.
type diagnosticsServer struct{ *api }

// Usage is scheduled like any other expensive read.
func (d diagnosticsServer) Usage(ctx context.Context, r *diagrpc.UsageRequest) (*diagrpc.UsageResponse, error) {
	if err := r.Validate(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	v, err := d.view(ctx, r.Serializable)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp, err := scheduled(ctx, d.api, v, v.KV.UsageCost(r.Range()), func(_ context.Context, v *apply.View) (*diagrpc.UsageResponse, error) {
		resp, err := usage.Summarize(v.KV, r)
		if err == nil {
			resp.Quota, resp.QuotaUsed, resp.LeaseBytes = max(d.cfg.QuotaBackendBytes, 0), limits.QuotaUsed(v), limits.QuotaUsed(v)-v.KV.LiveBytes()
		}
		return resp, err
	})
	return resp, rpc.ToStatus(err)
}

// Diagnose reads only local state and the status of peers, so it works without a quorum.
func (d diagnosticsServer) Diagnose(ctx context.Context, r *diagrpc.DiagnoseRequest) (*diagrpc.Report, error) {
	var largest func() *diagrpc.Entry
	if r.Quick {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(quickTimeout, d.cfg.ElectionTimeout*7/10))
		defer cancel()
	} else if v := d.node.View(); v != nil && d.authz.IsRoot(ctx, v) {
		ctx = authz.WithNeeds(ctx, auth.Needs{Root: true}) // the keys are read from later views
		largest = func() *diagrpc.Entry {
			e, _ := d.largestPrefix(ctx, v) // on an error, the finding goes without it
			return e
		}
	}
	report, accounts := d.reporter.Examine(ctx, largest)
	report.ElectionTimeout = d.cfg.ElectionTimeout.Milliseconds()
	if !r.Quick && d.users().Enabled {
		report.Findings = append(report.Findings, diagnosis.OpenPeerPorts(d.openPeerURLs())...)
	}
	if !r.Details || report.Restricted {
		return report, nil
	}
	var err error
	report.Details, err = d.details(ctx, accounts)
	return report, rpc.ToStatus(err)
}

// openPeerURLs returns the peer URLs that demand no certificate. Of the other members, only the advertised URLs are known.
func (d diagnosticsServer) openPeerURLs() (open []url.URL) {
	for _, u := range d.cfg.ListenPeerURLs {
		if !port.Secure(u) || d.cfg.PeerTLS.TrustedCAFile == "" {
			open = append(open, u)
		}
	}
	for _, m := range d.surroundings.withEffectiveURLs((&observed{d.api, d.node}).Members()) {
		for _, raw := range m.PeerURLs {
			if u, err := url.Parse(raw); err == nil && m.ID != d.memberID && !port.Secure(*u) {
				open = append(open, *u)
			}
		}
	}
	return open
}

// details are for the bundle of `quorumctl doctor`.
func (d diagnosticsServer) details(ctx context.Context, accounts map[string]*peerpb.Account) (data json.RawMessage, err error) {
	members := map[string]json.RawMessage{}
	for name, account := range accounts {
		if members[name], err = protojson.Marshal(account); err != nil {
			return nil, err
		}
	}
	details := map[string]any{"members": members}
	if details["usage"], err = d.Usage(ctx, &diagrpc.UsageRequest{Depth: 2, Limit: 50, Serializable: true}); err != nil {
		details["usage"] = rpc.ErrorText(err)
	}
	return json.Marshal(details)
}

// largestPrefix runs usage.Largest on the whole store as an expensive read. The caller must be allowed to read every key.
func (a *api) largestPrefix(ctx context.Context, v *apply.View) (*diagrpc.Entry, error) {
	cost := v.KV.UsageCost(new(diagrpc.UsageRequest).Range())
	return scheduled(ctx, a, v, cost, func(_ context.Context, v *apply.View) (*diagrpc.Entry, error) { return usage.Largest(v.KV) })
}
