package server

import (
	"context"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// The lease is newer than the password, so a member that knows the lease also knows that the token is invalid.
func TestOldTokenAfterCatchUp(t *testing.T) {
	n, e := serveUsers(t)
	ctx, root, conn := testContext(t), e.as(t, "root"), e.dial(t)
	ann, old, leases := tokenFor(t, conn, "ann"), n.View(), pb.NewLeaseClient(conn)
	noErrors(t, errorOf(root.UserChangePassword(ctx, "ann", "new")))
	lease, err := root.Grant(ctx, 100)
	noErrors(t, err)
	noErrors(t, errorOf(root.Put(ctx, "/ann/x", "v", clientv3.WithLease(lease.ID))))
	id := int64(lease.ID)
	t.Run("keep-alive", func(t *testing.T) {
		n.behind.Store(old)
		stream, err := leases.LeaseKeepAlive(ann)
		noErrors(t, err)
		noErrors(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		checkStatus(t, errorOf(stream.Recv()), rpctypes.ErrGRPCInvalidAuthToken)
	})
	t.Run("time to live", func(t *testing.T) {
		n.behind.Store(old)
		checkStatus(t, errorOf(leases.LeaseTimeToLive(ann, &pb.LeaseTimeToLiveRequest{ID: id})), rpctypes.ErrGRPCInvalidAuthToken)
	})
}

// The new user of that name may read more than the token's user ever could.
func TestOldTokenListsLeases(t *testing.T) {
	n, e := serveUsers(t)
	ctx, root, conn := testContext(t), e.as(t, "root"), e.dial(t)
	lease, err := root.Grant(ctx, 100)
	noErrors(t, err)
	noErrors(t, errorOf(root.Put(ctx, "secret", "v", clientv3.WithLease(lease.ID))))
	bob, old := tokenFor(t, conn, "bob"), n.View()
	noErrors(t, errorOf(root.UserDelete(ctx, "bob")), errorOf(root.UserAdd(ctx, "bob", "new")), errorOf(root.UserGrantRole(ctx, "bob", "root")))
	n.behind.Store(old)
	checkStatus(t, errorOf(pb.NewLeaseClient(conn).LeaseLeases(bob, &pb.LeaseLeasesRequest{})), rpctypes.ErrGRPCInvalidAuthToken)
}

// The state is lost after the login's read.
func TestRightPasswordWithoutState(t *testing.T) {
	n, e := serveUsers(t)
	n.oldView = n.view.Swap(nil)
	n.proposeError = raftnode.ErrTimeout // the member cannot apply its token key
	_, err := pb.NewAuthClient(e.dial(t)).Authenticate(testContext(t), &pb.AuthenticateRequest{Name: "ann", Password: "ann"})
	checkStatus(t, err, rpctypes.ErrGRPCTimeout)
}

func TestSignatureWithoutState(t *testing.T) {
	n, e := serveUsers(t)
	n.view.Store(nil)
	if by, err := e.api.authz.Signature(authz.AsMember(context.Background())); by == nil && err == nil {
		t.Error("the write is proposed without its caller")
	}
}

// The state can be lost while a write waits in the queue.
func TestDeleteLimitWithoutState(t *testing.T) {
	cfg := testConfig()
	proposed := false
	m := newMember(func(func()) { proposed = true }, &cfg.Config, limits.NewQuota(1<<30, 1<<20, cfg.logger))
	close(m.stopped)
	_, err := m.Propose(testContext(t), &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}})
	if proposed || !errors.Is(err, raftnode.ErrNotReady) {
		t.Errorf("a delete of unknown size: proposed %t, error %v", proposed, err)
	}
}
