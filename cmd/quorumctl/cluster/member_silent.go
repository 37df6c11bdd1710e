package cluster

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// rollCall is what a member says about who is heard.
type rollCall struct {
	endpoint string
	status   *pb.StatusResponse
	silent   []apiext.SilentMember
	said     bool // it leads, and its build says whom it hears
}

func (r *rollCall) leads() bool { return r.status.GetLeader() == r.status.GetHeader().GetMemberId() }

// callRoll asks the only endpoint of a session. Without a leader nobody can tell who is silent.
func callRoll(ctx context.Context, s *connection.Session) (*rollCall, error) {
	var said metadata.MD
	st, err := pb.NewMaintenanceClient(s.ActiveConnection()).Status(ctx, &pb.StatusRequest{}, grpc.Trailer(&said))
	switch {
	case err != nil:
		return nil, rpctypes.Error(err)
	case st.GetLeader() == 0:
		return nil, rpctypes.ErrNoLeader
	}
	r := &rollCall{endpoint: s.Endpoints()[0], status: st}
	r.silent, r.said, err = apiext.SilentMembers(said)
	return r, err
}

// askLeader calls the roll on the leader. Any member can tell where to find it.
func askLeader(s connection.Settings) (*rollCall, error) {
	if len(s.Spec.Endpoints) == 0 {
		return nil, connection.NoEndpoints()
	}
	var follower *rollCall
	var failed *exit.Error
	for _, ep := range s.Spec.Endpoints {
		r, f := rollCallOf(s, ep)
		switch {
		case f != nil:
			failed = cmp.Or(failed, f)
		case r.leads():
			return r, nil
		case follower == nil:
			follower = r
		}
	}
	if follower == nil {
		return nil, failed
	}
	members, f := listedBy(s, follower.endpoint)
	if f != nil {
		return nil, f
	}
	leader := memberOf(members, follower.status.GetLeader())
	urls := s.ClientURLs(leader)
	if refused := s.CheckTrust(urls); refused != nil {
		return nil, refused
	}
	for _, ep := range urls {
		r, f := rollCallOf(s, ep)
		if f == nil && r.leads() {
			return r, nil
		}
		failed = cmp.Or(f, failed)
	}
	f = exit.Errorf(exit.Failure, "the leader, member %x (%s), cannot be reached at its client URLs",
		follower.status.GetLeader(), leader.GetName())
	if failed != nil {
		f.Hints = slices.Clone(failed.Hints)
	}
	return nil, f.Hint("specify a reachable address of the leader with --endpoints")
}

func rollCallOf(s connection.Settings, endpoint string) (r *rollCall, failed *exit.Error) {
	failed = ask(s, endpoint, func(ctx context.Context, c *connection.Session) (err error) {
		r, err = callRoll(ctx, c)
		return err
	})
	return r, failed
}

// listedBy returns the members that one of them knows.
func listedBy(s connection.Settings, endpoint string) (members []*pb.Member, failed *exit.Error) {
	failed = ask(s, endpoint, func(ctx context.Context, c *connection.Session) error {
		r, err := c.MemberList(ctx, clientv3.WithSerializable())
		if err == nil {
			members = r.Members
		}
		return err
	})
	return members, failed
}

// memberOf returns the member with that id, nil if there is none.
func memberOf(members []*pb.Member, id uint64) *pb.Member {
	i := slices.IndexFunc(members, func(m *pb.Member) bool { return m.GetID() == id })
	if i < 0 {
		return nil
	}
	return members[i]
}
