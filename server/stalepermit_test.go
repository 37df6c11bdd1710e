package server

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// A member that lags admits the call, and then catches up for the snapshot.
func TestSnapshotAfterRevokedRoot(t *testing.T) {
	n, e := serveUsers(t)
	ctx, root, conn := testContext(t), e.as(t, "root"), e.dial(t)
	noErrors(t, errorOf(root.UserGrantRole(ctx, "bob", "root")))
	bob, old := tokenFor(t, conn, "bob"), n.View()
	noErrors(t, errorOf(root.UserRevokeRole(ctx, "bob", "root")), errorOf(root.Put(ctx, "secret", "v")))
	n.behind.Store(old)
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(bob, &pb.SnapshotRequest{})
	noErrors(t, err)
	if r, err := stream.Recv(); err == nil {
		t.Errorf("got a snapshot of revision %d with a role that was revoked at revision %d", r.Header.Revision, old.KV.Revision())
	}
}

func TestForbiddenRenewalWithoutState(t *testing.T) {
	n, e := serveUsers(t)
	ctx, ann, conn := testContext(t), e.as(t, "ann"), e.dial(t)
	lease, err := ann.Grant(ctx, 100)
	noErrors(t, err)
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(tokenFor(t, conn, "bob"))
	noErrors(t, err)
	renewal := &pb.LeaseKeepAliveRequest{ID: int64(lease.ID)}
	noErrors(t, stream.Send(renewal), errorOf(stream.Recv()))
	noErrors(t, errorOf(ann.Put(ctx, "/ann/x", "v", clientv3.WithLease(lease.ID))))
	n.view.Store(nil)
	noErrors(t, stream.Send(renewal))
	if r, err := stream.Recv(); err == nil {
		t.Errorf("bob renewed ann's lease for %d s", r.TTL)
	}
}

// The state can be lost between the read of a batch and its check.
func TestWatchBatchWithoutState(t *testing.T) {
	n, e := serveUsers(t)
	n.view.Store(nil)
	if e.api.authz.RecheckWatch(context.Background(), &watch.Spec{Key: "/ann/x"}) {
		t.Error("an anonymous stream may be sent events")
	}
}

func TestMemberKeepsUsersWithoutState(t *testing.T) {
	m, users := newMember(nil, &Config{}, nil), &auth.State{Enabled: true}
	m.publish(raftnode.Status{}, &apply.View{Auth: users})
	m.publish(raftnode.Status{}, nil)
	if m.View() != nil || m.Users() != users {
		t.Errorf("without a state, the view is %v and the users are %v", m.View(), m.Users())
	}
}
