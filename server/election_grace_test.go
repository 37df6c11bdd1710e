package server

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/failover"
)

// During an election, streams that require a leader open, and an unconfirmed keep-alive ends with an error that clientv3 retries.
func TestStreamsDuringElection(t *testing.T) {
	n := newSoloNode(t)
	n.renewError = raftnode.ErrNoLeader
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	cfg := testConfig()
	cfg.ElectionTimeout = time.Minute
	conn, ctx := serve(t, n, cfg).dial(t), clientv3.WithRequireLeader(testContext(t))
	if _, err := watchOn(ctx, conn); err != nil {
		t.Errorf("watch: %v", err)
	}
	s, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	checkStatus(t, renewOnce(s, 1), rpctypes.ErrGRPCTimeoutDueToLeaderFail)
}

// Once the leader has been gone for longer than an election takes, an unconfirmed keep-alive ends with "no leader".
func TestKeepAliveWithoutLeader(t *testing.T) {
	n := newSoloNode(t)
	n.renewError = raftnode.ErrNoLeader
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	e := serve(t, n, testConfig())
	stream, detach := e.api.gate.Attach(testContext(t), failover.Call{Kind: failover.Watch, RequiresLeader: true})
	defer detach()
	<-stream.Done()
	s, err := pb.NewLeaseClient(e.dial(t)).LeaseKeepAlive(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	checkStatus(t, renewOnce(s, 1), rpctypes.ErrGRPCNoLeader)
}

func renewOnce(s pb.Lease_LeaseKeepAliveClient, lease int64) error {
	_ = s.Send(&pb.LeaseKeepAliveRequest{ID: lease}) // Recv returns the reason of a failure
	_, err := s.Recv()
	return err
}
