package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func redirectConfig() edgeConfig {
	cfg := testConfig()
	cfg.RedirectClients, cfg.ElectionTimeout = true, time.Second
	return cfg
}

func impair(s *raftnode.Status) { s.Impaired, s.Redirects = true, true }

func asGoClient(t *testing.T) context.Context {
	return metadata.AppendToOutgoingContext(testContext(t), rpctypes.MetadataClientAPIVersionKey, "3.7")
}

func TestWhichCallsAreRedirected(t *testing.T) {
	n := newSoloNode(t)
	n.change(impair)
	e := serve(t, n, redirectConfig())
	conn, ctx, key := e.dial(t), asGoClient(t), []byte("k")
	kv, put := pb.NewKVClient(conn), &pb.PutRequest{Key: key}
	expect := func(want error, what string) func(any, error) {
		return func(_ any, err error) {
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", what, err, want)
			}
		}
	}
	before := n.View().KV.Revision()
	expect(apiext.ErrRedirect, "put")(kv.Put(ctx, put))
	expect(apiext.ErrRedirect, "linearizable range")(kv.Range(ctx, &pb.RangeRequest{Key: key}))
	expect(apiext.ErrRedirect, "grant")(pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60}))
	expect(apiext.ErrRedirect, "login")(pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"}))
	if n.View().KV.Revision() != before {
		t.Error("a redirected put took effect")
	}
	expect(nil, "serializable range")(kv.Range(ctx, &pb.RangeRequest{Key: key, Serializable: true}))
	expect(nil, "status")(pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}))
	expect(nil, "another client library")(kv.Put(testContext(t), put))
	expect(nil, "in-process call")(pb.NewKVClient(e.api.self.conn).Put(ctx, put))
	expect(nil, "switched off")(pb.NewKVClient(serve(t, n, testConfig()).dial(t)).Put(ctx, put))
	n.change(func(s *raftnode.Status) { s.Redirects = false })
	expect(nil, "shared trouble")(kv.Put(ctx, put))
	n.change(func(s *raftnode.Status) { s.Leader, s.Redirects = 0, true })
	expect(rpctypes.ErrGRPCNoLeader, "leader required")(kv.Put(clientv3.WithRequireLeader(ctx), put))
}

// The alert on failed requests subtracts this counter from the failed unary calls, so it must count exactly the redirects among them.
func TestUnaryRedirectsAreCounted(t *testing.T) {
	t.Parallel()
	e := serve(t, cutOffNode{newSoloNode(t)}, redirectConfig())
	conn := e.dial(t)
	_, err := pb.NewKVClient(conn).Range(asGoClient(t), &pb.RangeRequest{Key: []byte("k")}) // it is evicted while it waits
	checkStatus(t, err, apiext.ErrRedirect)
	_, err = pb.NewKVClient(conn).Put(asGoClient(t), &pb.PutRequest{Key: []byte("k")})
	checkStatus(t, err, apiext.ErrRedirect)
	_, err = localReads(conn)["watch"](asGoClient(t))
	checkStatus(t, err, apiext.ErrRedirect)
	_, err = pb.NewKVClient(conn).Put(testContext(t), &pb.PutRequest{})
	checkStatus(t, err, rpctypes.ErrGRPCEmptyKey)
	if got := scrapeMetrics(t, e)["quorumkv_unary_redirects_total"]; got != "2" {
		t.Errorf("counted %q redirects, want 2", got)
	}
}

// clientv3 logs in with the metadata of the keep-alive stream that it is about to open, and pauses for 0.5 s after any other error.
func TestLoginThatRequiresLeaderIsRedirected(t *testing.T) {
	synctest.Test(t, testLoginThatRequiresLeader)
}

func testLoginThatRequiresLeader(t *testing.T) {
	n := newSoloNode(t)
	_, _, conn := serveInMemory(t, n, redirectConfig())
	ctx, auth := clientv3.WithRequireLeader(asGoClient(t)), pb.NewAuthClient(conn)
	login := func() error {
		_, err := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"})
		return err
	}
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	waiting := make(chan error, 1)
	go func() { waiting <- login() }()
	synctest.Wait() // the login waits for a leader
	n.change(impair)
	if err := <-waiting; !errors.Is(err, apiext.ErrRedirect) {
		t.Errorf("a login that waited for a leader ended with %v", err)
	}
	if err := login(); !errors.Is(err, apiext.ErrRedirect) {
		t.Errorf("a new login ended with %v", err)
	}
}

func TestLoginWithOneEndpointGetsNoLeader(t *testing.T) {
	n := newSoloNode(t)
	n.change(func(s *raftnode.Status) { s.Leader, s.Impaired, s.Redirects = 0, true, true })
	cfg := redirectConfig()
	cfg.ElectionTimeout = 10 * time.Millisecond
	_, err := serve(t, n, cfg).client(t).Authenticate(clientv3.WithRequireLeader(testContext(t)), "root", "secret")
	if !errors.Is(err, rpctypes.ErrNoLeader) {
		t.Errorf("the login ended with %v", err)
	}
}

// timingOutNode becomes impaired during each proposal, whose outcome is then unknown.
type timingOutNode struct {
	*soloNode
	proposals atomic.Int64
}

func (n *timingOutNode) Propose(context.Context, *pb.InternalRaftRequest) (apply.Response, error) {
	n.proposals.Add(1)
	n.change(impair)
	return apply.Response{}, raftnode.ErrTimeout
}

// The second put also shows that a client with one endpoint is accepted in the end, and gets the real error.
func TestRedirectNeverFollowsProposal(t *testing.T) {
	n := &timingOutNode{soloNode: newSoloNode(t)}
	client := serve(t, n, redirectConfig()).client(t)
	for _, key := range []string{"before the fault", "during the fault"} {
		_, err := client.Put(testContext(t), key, "v")
		if count := n.proposals.Swap(0); count != 1 || !errors.Is(err, rpctypes.ErrTimeout) {
			t.Errorf("a put %s was proposed %d times, and ended with %v", key, count, err)
		}
	}
}

// nginx opens a connection for each attempt.
func TestRetriesOnNewConnectionsAreAccepted(t *testing.T) {
	t.Parallel()
	n := newSoloNode(t)
	n.change(impair)
	e := serve(t, n, redirectConfig())
	for _, ctx := range []context.Context{asGoClient(t), context.WithoutCancel(asGoClient(t))} {
		err := apiext.ErrRedirect
		for attempt := 0; attempt < 100 && errors.Is(err, apiext.ErrRedirect); attempt++ {
			conn := e.dial(t)
			_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("k")})
			conn.Close()
		}
		testkit.Must(t, err)
	}
}

// cutOffNode becomes impaired during a read or a keep-alive, and never completes it.
type cutOffNode struct{ *soloNode }

func (n cutOffNode) Read(ctx context.Context) (*apply.View, error) {
	n.change(impair)
	<-ctx.Done()
	return nil, ctx.Err()
}

func (n cutOffNode) ReadAuth(context.Context) (*auth.State, error) { return nil, raftnode.ErrTimeout }
func (n cutOffNode) RenewLease(int64, bool, func(int64, error))    { n.change(impair) }

func TestWaitingCallsAreRedirected(t *testing.T) {
	t.Parallel()
	ctx, get := asGoClient(t), &pb.RangeRequest{Key: []byte("k")}
	for name, call := range map[string]func(*edge) (any, error){
		"range": func(e *edge) (any, error) { return pb.NewKVClient(e.dial(t)).Range(ctx, get) },
		"txn": func(e *edge) (any, error) {
			return pb.NewKVClient(e.dial(t)).Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(get)}})
		},
		"keep-alive": func(e *edge) (any, error) {
			stream, err := pb.NewLeaseClient(e.dial(t)).LeaseKeepAlive(ctx)
			testkit.Must(t, err)
			testkit.Must(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
			return stream.Recv()
		},
	} {
		e := serve(t, cutOffNode{newSoloNode(t)}, redirectConfig())
		for _, kind := range []string{"waiting", "new"} {
			if _, err := call(e); !errors.Is(err, apiext.ErrRedirect) {
				t.Errorf("a %s %s ended with %v", kind, name, err)
			}
		}
	}
}

func TestWritesAreNotEvictable(t *testing.T) {
	evictable := func(method string, r any) bool { return failover.KindOf(method, r).Evictable() }
	put := &pb.PutRequest{Key: []byte("k")}
	if evictable(pb.KV_Put_FullMethodName, put) || evictable(pb.KV_Txn_FullMethodName, &pb.TxnRequest{Failure: []*pb.RequestOp{putOp(put)}}) {
		t.Error("a write can be redirected after its proposal")
	}
}

// clientv3 ends a watch if the error of its login has lost the code Unavailable.
func TestLoginForWatchFailsTemporarily(t *testing.T) {
	t.Parallel()
	client := pb.NewAuthClient(serve(t, cutOffNode{newSoloNode(t)}, testConfig()).dial(t))
	_, err := client.Authenticate(context.WithoutCancel(asGoClient(t)), &pb.AuthenticateRequest{Name: "root"})
	if status.Code(rpctypes.Error(err)) != codes.Unavailable {
		t.Errorf("the login ended with %v", err)
	}
	if _, err = client.Authenticate(asGoClient(t), &pb.AuthenticateRequest{Name: "root"}); !errors.Is(err, rpctypes.ErrGRPCTimeout) {
		t.Errorf("a login with a deadline ended with %v", err)
	}
}

func TestWatchThatRequiresLeaderEndsOnStuckMember(t *testing.T) {
	n := newSoloNode(t)
	events := serve(t, n, testConfig()).client(t).Watch(clientv3.WithRequireLeader(testContext(t)), "k", clientv3.WithCreatedNotify())
	<-events
	n.change(func(s *raftnode.Status) {
		s.Impaired, s.Redirects, s.Obstacle = true, true, peerpb.Obstacle_DISK_STALLED
	})
	if r := <-events; !errors.Is(r.Err(), rpctypes.ErrNoLeader) {
		t.Errorf("the watch ended with %v", r.Err())
	}
}

func TestWatchThatRequiresLeaderStaysWhileEventsArrive(t *testing.T) {
	t.Parallel()
	for _, obstacle := range []peerpb.Obstacle{peerpb.Obstacle_NOT_FORWARDING, peerpb.Obstacle_NOT_COMMITTING} {
		n, cfg := newSoloNode(t), testConfig()
		cfg.ElectionTimeout = 50 * time.Millisecond
		events := serve(t, n, cfg).client(t).Watch(clientv3.WithRequireLeader(testContext(t)), "k", clientv3.WithCreatedNotify())
		<-events
		n.change(func(s *raftnode.Status) { s.Impaired, s.Redirects, s.Obstacle = true, true, obstacle })
		select {
		case r := <-events:
			t.Errorf("%v: the watch ended with %v", obstacle, r.Err())
		case <-time.After(10 * cfg.ElectionTimeout):
		}
	}
}

// After a short cut, members stop redirecting before they have a leader. A watch that is still moving must not end earlier for that.
func TestMovingWatchOutlastsElectionGrace(t *testing.T) {
	t.Parallel()
	n, cfg, start := newSoloNode(t), redirectConfig(), time.Now()
	n.change(func(s *raftnode.Status) { s.Leader, s.Impaired = 0, true })
	conn, ctx := serve(t, n, cfg).dial(t), clientv3.WithRequireLeader(context.WithoutCancel(asGoClient(t)))
	check := func(_ any, err error) {
		t.Helper()
		if errors.Is(err, rpctypes.ErrGRPCNoLeader) && time.Since(start) < failover.StreamGrace*cfg.ElectionTimeout {
			t.Errorf("%v after only %v", err, time.Since(start))
		}
	}
	check(pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"}))
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	testkit.Must(t, err)
	check(stream.Recv())
}

// A redirect at this moment would move the client's picker back to this member before the stream reopens.
func TestRedirectWaitsForReopeningOfKeepAliveStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reopenDelay = 500 * time.Millisecond // of clientv3
		n := newSoloNode(t)
		_, _, conn := serveInMemory(t, n, redirectConfig())
		n.change(func(s *raftnode.Status) { s.Leader, s.Impaired, s.Redirects = 0, true, true })
		time.Sleep(failover.StreamGrace * 2 * time.Second)
		for failures, wantHeld := range []bool{false, true, true} {
			stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(clientv3.WithRequireLeader(asGoClient(t)))
			testkit.Must(t, err)
			_, err = stream.Recv()
			checkStatus(t, err, rpctypes.ErrGRPCNoLeader)
			reopening := time.Now().Add(reopenDelay)
			_, err = pb.NewKVClient(conn).Range(asGoClient(t), &pb.RangeRequest{Key: []byte{byte(failures)}})
			checkStatus(t, err, apiext.ErrRedirect)
			if held := time.Now().After(reopening); held != wantHeld {
				t.Errorf("after %d failures of the stream, the redirect came after the reopening: %v", failures+1, held)
			}
			time.Sleep(time.Until(reopening))
		}
	})
}
