package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/raftnode"
)

// A request that requires a leader waits for an election, and fails at once when the leader has been gone for longer.
func TestAwaitLeader(t *testing.T) {
	const never = time.Hour
	for name, tc := range map[string]struct {
		begins, elected, deadline time.Duration // since the leader was lost
		want                      bool
		ends                      time.Duration
	}{
		"election":               {0, 500 * time.Millisecond, never, true, 550 * time.Millisecond},
		"split vote":             {0, 1800 * time.Millisecond, never, true, 1850 * time.Millisecond},
		"quorum is lost":         {time.Second, never, never, false, 1950 * time.Millisecond},
		"after the grace period": {5 * time.Second, never, never, false, 5 * time.Second},
		"short deadline":         {0, never, time.Second, false, 900 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeLeader{}
				n.leader.Store(1)
				l := newLeadership(n, time.Second)
				go l.Run(t.Context())
				time.Sleep(time.Minute + 50*time.Millisecond) // between two observations
				n.leader.Store(0)
				lost := time.Now()
				defer time.AfterFunc(tc.elected, func() { n.leader.Store(2) }).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
				defer cancel()
				time.Sleep(tc.begins)
				if got := l.await(ctx); got != tc.want || time.Since(lost) != tc.ends {
					t.Errorf("%t after %s, want %t after %s", got, time.Since(lost), tc.want, tc.ends)
				}
			})
		})
	}
}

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
	stream, detach := e.api.leadership.attach(testContext(t), true)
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

// Run may restart the grace period after a request has begun to wait. The request must not be rejected while later ones are accepted.
func TestWaitFollowsARestartedGracePeriod(t *testing.T) {
	n := newSoloNode(t)
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	synctest.Test(t, func(t *testing.T) {
		l := newLeadership(n, time.Second)
		time.AfterFunc(time.Second, l.restartGrace)
		if l.await(t.Context()) {
			t.Fatal("await returned true although the member has no leader")
		}
		if l.hadLeaderWithin(electionGrace) {
			t.Error("await gave up before the grace period ended")
		}
	})
}
