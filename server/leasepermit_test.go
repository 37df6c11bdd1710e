package server

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestRenewalWithUsers: a lease is renewed by whoever may write all its keys. That costs the cluster nothing: clients renew their leases all
// the time. A refusal counts only after a linearizable read.
func TestRenewalWithUsers(t *testing.T) {
	n, e := serveUsers(t)
	ctx, root := testContext(t), e.as(t, "root")
	lease, err := root.Grant(ctx, 100)
	if err != nil {
		t.Fatal(err)
	}
	attach := func(key string) {
		t.Helper()
		if _, err := root.Put(ctx, key, "v", clientv3.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
	}
	attach("/ann/x")
	conn := e.dial(t)
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(tokenFor(t, conn, "ann"))
	if err != nil {
		t.Fatal(err)
	}
	renew := func(id clientv3.LeaseID) (ttl int64, reads int64, err error) {
		before := n.reads.Load()
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil {
			t.Fatal(err)
		}
		r, err := stream.Recv()
		return r.GetTTL(), n.reads.Load() - before, err
	}
	for range 3 {
		if ttl, reads, err := renew(lease.ID); ttl != 100 || reads != 0 || err != nil {
			t.Errorf("renewed for %d s after %d linearizable reads: %v", ttl, reads, err)
		}
	}
	if ttl, reads, err := renew(lease.ID + 1); ttl != 0 || reads != 1 || err != nil {
		t.Errorf("a lease that is not there: %d s after %d linearizable reads: %v", ttl, reads, err)
	}
	attach("/bob/x")
	_, reads, err := renew(lease.ID)
	if checkStatus(t, err, rpctypes.ErrGRPCPermissionDenied); reads != 1 {
		t.Errorf("refused after %d linearizable reads", reads)
	}
}

func TestForbiddenRevocationIsNotProposed(t *testing.T) {
	n, e := serveUsers(t)
	ctx, ann, bob := testContext(t), e.as(t, "ann"), e.as(t, "bob")
	lease, err := ann.Grant(ctx, 100)
	noErrors(t, err)
	noErrors(t, errorOf(ann.Put(ctx, "/ann/x", "v", clientv3.WithLease(lease.ID))))
	before := n.View().Index
	if _, err := bob.Revoke(ctx, lease.ID); err != rpctypes.ErrPermissionDenied || n.View().Index != before {
		t.Errorf("%v, after %d log entries", err, n.View().Index-before)
	}
	noErrors(t, errorOf(ann.Revoke(ctx, lease.ID)))
}
