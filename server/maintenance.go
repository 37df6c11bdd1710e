package server

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// maintenanceServer is etcdserverpb.Maintenance. Its answers are about this member alone.
type maintenanceServer struct {
	*api
	pb.UnimplementedMaintenanceServer
}

// dataVersion is the version of etcd that wrote like we write, as Status and /version name it.
const dataVersion = "3.7.0"

// Status answers at all times, without a leader and on a learner too: it is what an operator asks when nothing works.
func (m *maintenanceServer) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	s := m.node.Status()
	if s.Hearing == nil && s.Leader != 0 && s.Leader == s.MemberID {
		// A new leader has no list before its first tick. Clients take a leader without one for etcd.
		s.Hearing = &raftnode.Hearing{}
	}
	unverified := authz.Unverified(ctx)
	if s.Hearing != nil && !unverified {
		// It fails without a gRPC call around it, and then nobody asks for it.
		_ = grpc.SetTrailer(ctx, apiext.SilentTrailer(silent(s.Hearing)))
	}
	resp := &pb.StatusResponse{
		Header:           m.header.Fill(nil),
		Version:          version.Version,
		DbSize:           s.FileBytes,
		DbSizeInUse:      s.FileBytesInUse,
		DbSizeQuota:      m.cfg.QuotaBackendBytes,
		Leader:           s.Leader,
		RaftIndex:        s.Commit,
		RaftAppliedIndex: s.Applied,
		RaftTerm:         s.Term,
		IsLearner:        s.Learner,
		DowngradeInfo:    &pb.DowngradeInfo{},
	}
	if m.founded() {
		resp.StorageVersion = dataVersion
	}
	if unverified {
		resp.Errors = m.health.PublicProblems(s)
		return resp, nil
	}
	resp.Errors = m.health.Problems(s)
	apiext.SendWarnings(ctx, m.health.CertificateWarnings())
	if v := m.node.View(); v != nil {
		apiext.SendQuotaUsed(ctx, limits.QuotaUsed(v))
	}
	return resp, nil
}

func silent(h *raftnode.Hearing) (members []apiext.SilentMember) {
	for _, s := range h.Silent {
		members = append(members, apiext.SilentMember{ID: s.Member, For: s.For, Longer: s.Longer})
	}
	return members
}

// founded reports whether the cluster has ever had a leader: the state starts at index 1, and a first leader adds to
// it. Only then etcd would have decided on the version of its data.
func (a *api) founded() bool { return a.node.Status().Applied > 1 }

// HashKV hashes the history up to a revision as etcd does. Members with the same history and the same compact revision
// give the same hash.
func (m *maintenanceServer) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	resp, err := readView(ctx, m.api, true, &m.metrics.HashKV, r, func(_ context.Context, v *apply.View) (*pb.HashKVResponse, error) {
		h, err := v.KV.HashKV(r.Revision)
		return &pb.HashKVResponse{
			Header:          &pb.ResponseHeader{Revision: v.KV.Revision()},
			Hash:            h.Hash,
			CompactRevision: h.CompactRevision,
			HashRevision:    h.HashRevision,
		}, err
	})
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp.Header = m.header.Fill(resp.Header)
	return resp, nil
}

// Hash hashes what the store holds. Programs compare it among members, and with what it was before a restart: in etcd, whose
// own hash is of the whole state file without what changes by itself. The files of members are not alike here, and the hash of
// the history of commands moves while nobody writes. So it is HashKV of the newest revision, which the header names.
func (m *maintenanceServer) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	start := time.Now()
	h, err := m.HashKV(ctx, &pb.HashKVRequest{})
	m.metrics.Hash.Observe(time.Since(start).Seconds())
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: h.Header, Hash: h.Hash}, nil
}

// MoveLeader hands this member's leadership to another voter. It returns when that one leads.
func (m *maintenanceServer) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	switch {
	case !m.leads():
		return nil, rpctypes.ErrGRPCNotLeader
	case r.TargetID == 0: // nobody's id, but the node would choose
		return nil, rpctypes.ErrGRPCBadLeaderTransferee
	}
	if err := m.node.TransferLeadership(ctx, r.TargetID); err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.MoveLeaderResponse{Header: m.header.Fill(nil)}, nil
}
