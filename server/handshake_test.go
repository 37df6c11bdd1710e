package server

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/port"
)

// completesHandshake reports whether a new connection of an ordinary gRPC client becomes usable. It needs a simulated clock.
func completesHandshake(t *testing.T, l port.Local) bool {
	conn := dialInMemory(t, l.Dial)
	defer conn.Close()
	conn.Connect()
	synctest.Wait()
	return conn.GetState() == connectivity.Ready
}

func TestHandshakeIsHeldUntilReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRestartedNode(t)
		_, l, conn := serveInMemory(t, n, redirectConfig())
		time.Sleep(time.Minute)
		result := inBackground(func() (*pb.PutResponse, error) {
			return pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		})
		time.Sleep(10 * time.Second)
		if state := conn.GetState(); state != connectivity.Connecting {
			t.Errorf("the connection is %s during the catch-up", state)
		}
		began := time.Now()
		n.catchUp(t)
		testkit.Must(t, <-result)
		if delay := time.Since(began); delay > 0 || !completesHandshake(t, l) {
			t.Errorf("the hold outlasts the catch-up; the put returned after %v", delay)
		}
	})
}

func TestHoldFollowsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRestartedNode(t)
		n.change(func(s *raftnode.Status) { s.Leader = 0 })
		_, l, _ := serveInMemory(t, n, redirectConfig())
		expect := func(after time.Duration, want bool, when string) {
			time.Sleep(after)
			if completesHandshake(t, l) != want {
				t.Errorf("%s, a handshake completes: %t", when, !want)
			}
		}
		expect(2900*time.Millisecond, false, "within three election timeouts")
		expect(200*time.Millisecond, true, "after three election timeouts without a quorum")
		n.change(func(s *raftnode.Status) { s.Leader = 2 })
		expect(200*time.Millisecond, false, "when the member has found a leader")
	})
}

func TestServeBeforeCatchUpHoldsNoHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := redirectConfig()
		cfg.ServeBeforeCatchUp = true
		_, l, _ := serveInMemory(t, situatedNode{newSoloNode(t), closedIf(false), closedIf(false)}, cfg)
		if !completesHandshake(t, l) {
			t.Error("the handshake is held during the replay")
		}
	})
}

// The first member that returns after an outage accepts calls, which must last as long as they would on etcd.
func TestCallsOutlastALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRestartedNode(t)
		n.change(func(s *raftnode.Status) { s.Leader = 0 })
		_, l, conn := serveInMemory(t, n, redirectConfig())
		dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.Dial(ctx) })
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{"member:1"}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{dial}})
		testkit.Must(t, err)
		defer client.Close()
		ctx := t.Context()
		calls := map[string]func() (any, error){
			"plain put":      func() (any, error) { return pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}) },
			"plain list":     func() (any, error) { return pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{}) },
			"put":            func() (any, error) { return client.Put(ctx, "k", "v") },
			"put, leader":    func() (any, error) { return client.Put(clientv3.WithRequireLeader(ctx), "k", "w") },
			"get":            func() (any, error) { return client.Get(ctx, "k") },
			"member list":    func() (any, error) { return client.MemberList(ctx, clientv3.WithSerializable()) },
			"single renewal": func() (any, error) { return client.KeepAliveOnce(ctx, 1) },
			"login": func() (any, error) {
				_, err := pb.NewAuthClient(client.ActiveConnection()).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"})
				if status.Code(err) == codes.FailedPrecondition { // the handler has run, and authentication is off
					err = nil
				}
				return nil, err
			},
		}
		_, err = n.Propose(ctx, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}})
		testkit.Must(t, err)
		results := map[string]<-chan error{}
		for name, call := range calls {
			results[name] = inBackground(call)
		}
		time.Sleep(10 * time.Minute)
		for name, result := range results {
			select {
			case err := <-result:
				t.Errorf("%s ended during the outage: %v", name, err)
				delete(results, name)
			default:
			}
		}
		n.change(func(s *raftnode.Status) { s.Leader = 2 })
		n.catchUp(t)
		for name, result := range results {
			if err := <-result; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
