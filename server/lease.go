package server

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/leasepreview"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// leaseServer is etcdserverpb.Lease. Grants and revocations go through the log, renewals and what remains of a lease come
// from the leader, whoever is asked.
type leaseServer struct {
	*api
	pb.UnsafeLeaseServer // a method missing here is a compile error
}

// LeaseGrant makes a lease. The least time to live, and the id when the client wants none of its own, are chosen here:
// what happens later on every member may depend on the request alone.
func (l *leaseServer) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if err := checkGrant(r); err != nil {
		return nil, err
	}
	grant := &pb.LeaseGrantRequest{ID: r.ID, TTL: max(r.TTL, minLeaseTTL(l.cfg.HeartbeatInterval, l.cfg.ElectionTimeout))}
	if grant.ID == 0 {
		grant.ID = 1 + rand.Int64N(math.MaxInt64)
	}
	resp, err := l.propose(ctx, &pb.InternalRaftRequest{LeaseGrant: grant}, &l.metrics.LeaseGrant)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	l.metrics.LeaseTTL.Observe(float64(grant.TTL))
	resp.LeaseGrant.Header = l.header.Fill(resp.LeaseGrant.Header)
	return resp.LeaseGrant, nil
}

// LeaseRevoke keeps a revocation without permission out of the Raft log, where it would defer the keep-alives of that lease until it is
// applied and refused.
func (l *leaseServer) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if !l.authz.MayWriteLease(ctx, r.ID) {
		if err := l.authz.PermitLeaseWrite(ctx, r.ID); err != nil {
			return nil, rpc.ToStatus(err)
		}
	}
	resp, err := l.propose(ctx, &pb.InternalRaftRequest{LeaseRevoke: r}, &l.metrics.LeaseRevoke)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp.LeaseRevoke.Header = l.header.Fill(resp.LeaseRevoke.Header)
	return resp.LeaseRevoke, nil
}

// LeaseTimeToLive answers for a lease that does not exist too: with a time to live of -1.
func (l *leaseServer) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	s, found, err := l.node.QueryLease(ctx, r.ID)
	if err == nil {
		_, err = l.view(ctx, true) // the query may have caught up with a change of users
	}
	var keys [][]byte
	if found && err == nil && r.Keys {
		keys, found, err = l.keys(ctx, s.View, r.ID)
	}
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp := &pb.LeaseTimeToLiveResponse{Header: l.header.Fill(nil), ID: r.ID, TTL: -1}
	if found {
		resp.TTL, resp.GrantedTTL, resp.Keys = int64(s.Remaining/time.Second), s.Granted, keys
	}
	return resp, nil
}

// keys copies the keys of a lease from a view. found is false when the lease does not exist there.
func (l *leaseServer) keys(ctx context.Context, v *apply.View, id int64) (keys [][]byte, found bool, err error) {
	held, found := v.Leases.Held(id)
	if held.Len() == 0 {
		return nil, found, nil
	}
	if err := l.authz.PermitLeaseKeys(ctx, v, id); err != nil {
		return nil, false, err
	}
	if leasepreview.Requested(ctx) {
		return leasepreview.Select(ctx, id, held.All()), true, nil
	}
	keys = make([][]byte, 0, held.Len())
	buffer := make([]byte, 0, held.Bytes())
	for key := range held.All() {
		buffer = append(buffer, key...)
		keys = append(keys, buffer[len(buffer)-len(key):])
	}
	return keys, true, nil
}

// LeaseLeases lists what this member knows, those that end first in front.
func (l *leaseServer) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	if l.node.View() == nil {
		return nil, rpc.ToStatus(raftnode.ErrNotReady)
	}
	list, err := l.node.Leases(ctx)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	if err := l.authz.PermitLeases(ctx, list); err != nil {
		return nil, rpc.ToStatus(err)
	}
	slices.SortFunc(list, func(a, b raftnode.LeaseStatus) int {
		return cmp.Or(cmp.Compare(a.Remaining, b.Remaining), cmp.Compare(a.ID, b.ID))
	})
	resp := &pb.LeaseLeasesResponse{Header: l.header.Fill(nil), Leases: make([]*pb.LeaseStatus, len(list))}
	for i := range list {
		resp.Leases[i] = &pb.LeaseStatus{ID: list[i].ID}
	}
	return resp, nil
}

// minLeaseTTL is the shortest time to live in seconds: a lease must outlast an election, or nobody could keep it alive.
func minLeaseTTL(heartbeat, election time.Duration) int64 {
	ticks := election / heartbeat
	return max(1, int64(math.Ceil((3 * ticks / 2 * heartbeat).Seconds())))
}
