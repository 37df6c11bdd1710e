package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// heldFor is how long a call must remain without a response to count as waiting.
const heldFor = 300 * time.Millisecond

// restartedNode is one of several members. It has replayed its WAL, in which the key "k" has the value "old".
type restartedNode struct {
	*soloNode
	caughtUp chan struct{}
}

func newRestartedNode(t *testing.T) restartedNode {
	n := restartedNode{caughtUp: make(chan struct{}), soloNode: newSoloNode(t,
		apply.Member{ID: testMember, PeerURLs: []string{"http://a:2380"}}, apply.Member{ID: 2, PeerURLs: []string{"http://b:2380"}})}
	n.change(func(s *raftnode.Status) { s.Leader = 2 })
	n.set(t, "old")
	return n
}

// dialEarly returns a connection whose handshake is not held, like one that the member has accepted while it had no quorum.
func (e *edge) dialEarly(t *testing.T) *grpc.ClientConn {
	return e.dial(t, apiext.WithEarlyHandshake())
}

func (n restartedNode) CaughtUp() <-chan struct{} { return n.caughtUp }

func (n restartedNode) set(t *testing.T, value string) {
	_, err := n.Propose(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), Value: []byte(value)}})
	testkit.Must(t, err)
}

func (n restartedNode) catchUp(t *testing.T) {
	n.set(t, "new")
	close(n.caughtUp)
}

// localReads returns the calls that show a member's state without asking a quorum. Each returns the revision that it saw.
func localReads(conn *grpc.ClientConn) map[string]func(context.Context) (int64, error) {
	kv, get := pb.NewKVClient(conn), &pb.RangeRequest{Key: []byte("k"), Serializable: true}
	return map[string]func(context.Context) (int64, error){
		"range": func(ctx context.Context) (int64, error) {
			r, err := kv.Range(ctx, get)
			return r.GetHeader().GetRevision(), err
		},
		"txn": func(ctx context.Context) (int64, error) {
			r, err := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(get)}})
			return r.GetHeader().GetRevision(), err
		},
		"range stream": func(ctx context.Context) (int64, error) {
			stream, err := kv.RangeStream(ctx, get)
			if err != nil {
				return 0, err
			}
			r, err := stream.Recv()
			return r.GetRangeResponse().GetHeader().GetRevision(), err
		},
		"watch": func(ctx context.Context) (int64, error) {
			stream, err := pb.NewWatchClient(conn).Watch(ctx)
			if err != nil {
				return 0, err
			}
			create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: get.Key}}
			_ = stream.Send(&pb.WatchRequest{RequestUnion: create}) // Recv returns the reason of a failure
			r, err := stream.Recv()
			return r.GetHeader().GetRevision(), err
		},
	}
}

func TestLocalReadsWaitForFirstCatchUp(t *testing.T) {
	t.Parallel()
	n := newRestartedNode(t)
	e := serve(t, n, redirectConfig())
	type response struct {
		call     string
		revision int64
		err      error
	}
	responses, calls := make(chan response, 8), 0
	// The gateway uses the in-process connection.
	for way, conn := range map[string]*grpc.ClientConn{"network": e.dialEarly(t), "in-process": e.api.self.conn} {
		for name, read := range localReads(conn) {
			calls++
			go func() {
				revision, err := read(testContext(t))
				responses <- response{way + " " + name, revision, err}
			}()
		}
	}
	select {
	case r := <-responses:
		t.Fatalf("%s ended before the catch-up, at revision %d: %v", r.call, r.revision, r.err)
	case <-time.After(heldFor):
	}
	n.catchUp(t)
	for range calls {
		if r, want := <-responses, n.View().KV.Revision(); r.err != nil || r.revision != want {
			t.Errorf("%s saw revision %d, want %d: %v", r.call, r.revision, want, r.err)
		}
	}
}

func TestOperatorsNeedNoCatchUp(t *testing.T) {
	t.Parallel()
	n, cfg := newRestartedNode(t), redirectConfig()
	cfg.EnableUI = true
	e := serve(t, n, cfg)
	conn, ctx := e.dial(t, apiext.InspectionOptions()...), testContext(t)
	succeeds := func(what string) func(any, error) {
		return func(_ any, err error) {
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
	}
	maintenance := pb.NewMaintenanceClient(conn)
	succeeds("status")(maintenance.Status(ctx, &pb.StatusRequest{}))
	succeeds("hashkv")(maintenance.HashKV(ctx, &pb.HashKVRequest{}))
	succeeds("alarms")(maintenance.Alarm(ctx, &pb.AlarmRequest{}))
	succeeds("defragment")(maintenance.Defragment(ctx, &pb.DefragmentRequest{}))
	succeeds("member list")(pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{}))
	succeeds("status of the Go client")(maintenance.Status(asGoClient(t), &pb.StatusRequest{}))
	snapshot, err := maintenance.Snapshot(ctx, &pb.SnapshotRequest{})
	testkit.Must(t, err)
	succeeds("snapshot")(snapshot.Recv())
	if keys := walk(t, e, "", nil, nil); len(keys) != 1 {
		t.Errorf("the web UI shows the keys %q", keys)
	}
}

func TestStatusReportsTheCatchUp(t *testing.T) {
	t.Parallel()
	n := newRestartedNode(t)
	maintenance := pb.NewMaintenanceClient(serve(t, n, testConfig()).dialEarly(t))
	check := func(want bool) {
		t.Helper()
		r, err := maintenance.Status(testContext(t), &pb.StatusRequest{})
		if testkit.Must(t, err); strings.Contains(strings.Join(r.Errors, ""), "has not caught up") != want {
			t.Errorf("the status has the errors %q", r.Errors)
		}
	}
	check(true)
	n.catchUp(t)
	check(false)
}

func TestStaleReadBeforeCatchUpHasWarning(t *testing.T) {
	t.Parallel()
	n := newRestartedNode(t)
	kv := pb.NewKVClient(serve(t, n, testConfig()).dialEarly(t))
	check := func(value string, warnings int) {
		t.Helper()
		var trailer metadata.MD
		r, err := kv.Range(apiext.WithInspection(testContext(t)), &pb.RangeRequest{Key: []byte("k"), Serializable: true}, grpc.Trailer(&trailer))
		testkit.Must(t, err)
		if got := apiext.Warnings(trailer); string(r.Kvs[0].Value) != value || len(got) != warnings {
			t.Errorf("read %q with the warnings %q, want %q with %d", r.Kvs[0].Value, got, value, warnings)
		}
	}
	check("old", 1)
	n.catchUp(t)
	check("new", 0)
}

func TestProbesBeforeCatchUp(t *testing.T) {
	t.Parallel()
	n := newRestartedNode(t)
	e := serve(t, n, testConfig())
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.Timeout}
	check := func(passes bool, paths ...string) {
		t.Helper()
		for _, path := range paths {
			r, err := client.Get("http://" + e.addr + path)
			testkit.Must(t, err)
			body, err := io.ReadAll(r.Body)
			testkit.Must(t, errors.Join(err, r.Body.Close()))
			if passes != (r.StatusCode == http.StatusOK) || passes == strings.Contains(string(body), "has not caught up") {
				t.Errorf("%s: %s: %s", path, r.Status, body)
			}
		}
	}
	readiness := []string{"/readyz", "/readyz/serving", "/readyz/serializable_read"}
	check(true, "/livez", "/livez/serializable_read", "/health?serializable=true")
	check(false, readiness...)
	n.catchUp(t)
	check(true, readiness...)
}

func TestServeBeforeCatchUp(t *testing.T) {
	t.Parallel()
	n, cfg := newRestartedNode(t), redirectConfig()
	cfg.ServeBeforeCatchUp = true
	for name, read := range localReads(serve(t, n, cfg).dial(t)) {
		if revision, err := read(asGoClient(t)); err != nil || revision != n.View().KV.Revision() {
			t.Errorf("%s saw revision %d: %v", name, revision, err)
		}
	}
}

func TestGoClientIsRedirectedBeforeCatchUp(t *testing.T) {
	t.Parallel()
	n := newRestartedNode(t)
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	cfg := redirectConfig()
	cfg.ElectionTimeout = time.Nanosecond // the grace period for calls that require a leader has ended
	conn := serve(t, n, cfg).dialEarly(t)
	calls := localReads(conn)
	delete(calls, "range stream")
	calls["put"] = func(ctx context.Context) (int64, error) {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")})
		return 0, err
	}
	for name, call := range calls {
		for _, ctx := range []context.Context{asGoClient(t), clientv3.WithRequireLeader(asGoClient(t))} {
			if _, err := call(ctx); !errors.Is(err, apiext.ErrRedirect) {
				t.Errorf("%s ended with %v", name, err)
			}
		}
	}
}

// After a restart of all members, a call can be waiting on the member that never catches up.
func TestWaitingCallsMoveToMemberThatCaughtUp(t *testing.T) {
	t.Parallel()
	blocked, healthy := newRestartedNode(t), newRestartedNode(t)
	first := serve(t, blocked, redirectConfig())
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{first.addr}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{apiext.WithEarlyHandshake()},
	})
	testkit.Must(t, err)
	defer client.Close()
	ctx, results := testContext(t), make(chan error, 2)
	go func() {
		_, err := client.Get(ctx, "k", clientv3.WithSerializable())
		results <- err
	}()
	go func() {
		r := <-client.Watch(ctx, "k", clientv3.WithCreatedNotify())
		results <- errors.Join(r.Err(), ctx.Err())
	}()
	select {
	case err := <-results:
		t.Fatalf("a call with one endpoint ended before the catch-up: %v", err)
	case <-time.After(5 * heldFor): // both calls are accepted by now
	}
	healthy.catchUp(t)
	client.SetEndpoints(first.addr, serve(t, healthy, redirectConfig()).addr)
	testkit.Must(t, errors.Join(<-results, <-results))
}

// Other client libraries are not redirected, so "no leader" is what makes them try another member.
func TestWatchThatRequiresLeaderBeforeCatchUp(t *testing.T) {
	t.Parallel()
	n, cfg := newRestartedNode(t), redirectConfig()
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	cfg.ElectionTimeout = 100 * time.Millisecond
	watch := localReads(serve(t, n, cfg).dialEarly(t))["watch"]
	if _, err := watch(clientv3.WithRequireLeader(testContext(t))); !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
		t.Errorf("the watch of another client library ended with %v", err)
	}
	ctx := clientv3.WithRequireLeader(context.WithoutCancel(asGoClient(t)))
	for start := time.Now(); time.Since(start) < 5*heldFor; {
		if _, err := watch(ctx); !errors.Is(err, apiext.ErrRedirect) {
			t.Fatalf("one of many watches of the Go client ended with %v", err)
		}
	}
}
