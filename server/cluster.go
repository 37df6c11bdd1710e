package server

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// clusterServer is etcdserverpb.Cluster. The leader decides what is allowed (raftnode/membership.go).
type clusterServer struct {
	*api
	pb.UnimplementedClusterServer
}

// MemberList names the members in the order of their ids. One that has never started has no name and no client URLs.
func (c *clusterServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	// Clients replace their endpoints with the list, so one without any client URL waits like a serializable read of keys.
	if !r.Linearizable && !hasClientURL(c.node.View()) {
		call := failover.Call{Kind: failover.LocalRead, Inspects: apiext.Inspects(ctx)}
		if _, err := c.gate.Admit(ctx, call, pb.Cluster_MemberList_FullMethodName, r); err != nil {
			return nil, err
		}
	}
	v, err := c.view(ctx, !r.Linearizable)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.MemberListResponse{Header: c.header.Fill(nil), Members: c.members(v)}, nil
}

func hasClientURL(v *apply.View) bool {
	return v != nil && slices.ContainsFunc(v.Members, func(m apply.Member) bool { return len(m.ClientURLs) > 0 })
}

// MemberAdd adds a member that has yet to start. It learns first, also if it is to vote.
func (c *clusterServer) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	urls, err := parsePeerURLs(r.PeerURLs)
	if err != nil {
		return nil, err
	}
	change := &apply.Change{Kind: apply.AddMember, Member: max(1, rand.Uint64()), PeerURLs: urls}
	if r.IsLearner {
		change.Aim = apply.AimLearner
		if apiext.AcceptStandby(ctx) {
			change.Aim = apply.AimSpare
		}
	}
	members, err := c.change(ctx, change.Member, change.Request())
	if err != nil {
		return nil, err
	}
	added := &pb.Member{ID: change.Member, PeerURLs: urls, IsLearner: r.IsLearner}
	return &pb.MemberAddResponse{Header: c.header.Fill(nil), Member: added, Members: members}, nil
}

// MemberRemove removes a member for good.
func (c *clusterServer) MemberRemove(ctx context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	members, err := c.change(ctx, r.ID, (&apply.Change{Kind: apply.RemoveMember, Member: r.ID}).Request())
	if err != nil {
		return nil, err
	}
	return &pb.MemberRemoveResponse{Header: c.header.Fill(nil), Members: members}, nil
}

// MemberUpdate tells the others at which URLs a member is reached.
func (c *clusterServer) MemberUpdate(ctx context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	urls, err := parsePeerURLs(r.PeerURLs)
	if err != nil {
		return nil, err
	}
	members, err := c.change(ctx, r.ID, apply.UpdateRequest(r.ID, urls))
	if err != nil {
		return nil, err
	}
	return &pb.MemberUpdateResponse{Header: c.header.Fill(nil), Members: members}, nil
}

// MemberPromote lets a learner vote.
func (c *clusterServer) MemberPromote(ctx context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	members, err := c.change(ctx, r.ID, (&apply.Change{Kind: apply.PromoteMember, Member: r.ID}).Request())
	if err != nil {
		return nil, err
	}
	return &pb.MemberPromoteResponse{Header: c.header.Fill(nil), Members: members}, nil
}

// change makes a change of a member and returns the members as they are then.
func (c *clusterServer) change(ctx context.Context, member uint64, request []byte) ([]*pb.Member, error) {
	if member == 0 { // nobody's id
		return nil, rpctypes.ErrGRPCMemberNotFound
	}
	by, err := c.authz.Signature(ctx)
	if err != nil {
		return nil, err
	}
	if by != nil {
		request = apply.AskedBy(request, by)
	}
	if err := c.node.ProposeOwn(ctx, request); err != nil {
		return nil, rpc.ToStatus(err)
	}
	v := c.node.View()
	if v == nil { // its state was lost just now
		return nil, rpctypes.ErrGRPCTimeout
	}
	return c.members(v), nil
}

func parsePeerURLs(texts []string) ([]string, error) {
	urls, err := types.NewURLs(texts)
	if err != nil {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	return urls.StringSlice(), nil
}

func (c *clusterServer) members(v *apply.View) []*pb.Member {
	return wireMembers(c.surroundings.withEffectiveURLs(v.Members), v.Roster)
}

// wireMembers converts members to etcd's API. A member that was added as a voter is reported as a voter even while Raft still has it as a
// learner, because tools written for etcd wait to see it as a voter before they start its process.
func wireMembers(members []apply.Member, roster *apply.Roster) []*pb.Member {
	out := make([]*pb.Member, 0, len(members))
	for _, m := range members {
		seat, known := roster.Seat(m.ID)
		out = append(out, &pb.Member{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs,
			IsLearner: m.Learner && !(known && seat.Aim == apply.AimVoter),
		})
	}
	slices.SortFunc(out, func(a, b *pb.Member) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
