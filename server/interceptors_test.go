package server

import (
	"context"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
)

func TestRequireLeader(t *testing.T) {
	n := newSoloNode(t)
	kv := pb.NewKVClient(serve(t, n, testConfig()).dial(t))
	get := &pb.RangeRequest{Key: []byte("k")}
	ctx := clientv3.WithRequireLeader(testContext(t))
	if _, err := kv.Range(ctx, get); err != nil {
		t.Fatal(err)
	}
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	_, err := kv.Range(ctx, get)
	checkStatus(t, err, rpctypes.ErrGRPCNoLeader)
	s, err := kv.RangeStream(ctx, get)
	if err != nil {
		t.Fatal(err)
	}
	_, err = receive(s)
	checkStatus(t, err, rpctypes.ErrGRPCNoLeader)
	if _, err := kv.Range(testContext(t), get); err != nil {
		t.Errorf("without the demand: %v", err)
	}
	if _, err := kv.Range(metadata.AppendToOutgoingContext(testContext(t), "hasleader", "yes"), get); err != nil {
		t.Errorf(`hasleader "yes": %v`, err)
	}
}

func TestStreamsEndWhenTheLeaderIsGoneForGood(t *testing.T) {
	n := newSoloNode(t)
	conn := serve(t, n, testConfig()).dial(t)
	block := func(ctx context.Context) <-chan error {
		t.Helper()
		stream, err := watchOn(ctx, conn)
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() {
			_, err := stream.Recv()
			ended <- err
		}()
		return ended
	}
	ctx := testContext(t)
	patient, cancel := context.WithCancel(ctx)
	needsLeader, doesNot := block(clientv3.WithRequireLeader(ctx)), block(patient)
	n.change(func(s *raftnode.Status) { s.Leader = 0 })
	checkStatus(t, <-needsLeader, rpctypes.ErrGRPCNoLeader)
	select {
	case err := <-doesNot:
		t.Errorf("a stream that did not ask for a leader ended too: %v", err)
	default:
	}
	cancel()
	<-doesNot
}

func TestClientVersion(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	kv := pb.NewKVClient(e.dial(t))
	get := &pb.RangeRequest{Key: []byte("k")}
	with := func(version string) context.Context {
		return metadata.AppendToOutgoingContext(testContext(t), "client-api-version", version)
	}
	// gRPC itself refuses to send such a header, so the check is called as if it had come.
	bad := metadata.NewIncomingContext(t.Context(), metadata.Pairs("client-api-version", "\xff"))
	err := countClientVersion(bad, e.api.metrics.UnaryClients)
	checkStatus(t, err, rpctypes.ErrGRPCInvalidClientAPIVersion)

	for _, ctx := range []context.Context{with("3.7"), with("3.7"), testContext(t)} {
		if _, err := kv.Range(ctx, get); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 2 * metrics.MaxClientVersions {
		if _, err := kv.Range(with(fmt.Sprint("made up ", i)), get); err != nil {
			t.Fatal(err)
		}
	}
	m := scrapeMetrics(t, e)
	series := `etcd_server_client_requests_total{client_api_version="%s",type="unary"}`
	for version, want := range map[string]string{
		"3.7": "2", "unknown": "1", "made up 0": "1", "made up 100": "",
		"other": fmt.Sprint(2*metrics.MaxClientVersions - (metrics.MaxClientVersions - 2)),
	} {
		if got := m[fmt.Sprintf(series, version)]; got != want {
			t.Errorf("version %q counted %q times, want %q", version, got, want)
		}
	}
}

// TestLearner: a learner serves what others serve.
func TestLearner(t *testing.T) {
	n := newSoloNode(t)
	n.change(func(s *raftnode.Status) { s.Learner = true })
	e := serve(t, n, testConfig())
	c := e.client(t)
	put(t, c, "k", "v")
	if r, err := c.Get(testContext(t), "k"); err != nil || len(r.Kvs) != 1 {
		t.Errorf("get: %v, %v", r, err)
	}
	if _, err := c.MemberList(testContext(t)); err != nil {
		t.Errorf("member list: %v", err)
	}
}

func TestPanicHitsOneRequestOnly(t *testing.T) {
	n := newSoloNode(t)
	kv := pb.NewKVClient(serve(t, n, testConfig()).dial(t))
	get := &pb.RangeRequest{Key: []byte("k")}
	n.beforeRead = func(context.Context) { panic("out of order") }
	_, err := kv.Range(testContext(t), get)
	checkStatus(t, err, rpc.ErrPanic)
	s, err := kv.RangeStream(testContext(t), get)
	if err != nil {
		t.Fatal(err)
	}
	_, err = receive(s)
	checkStatus(t, err, rpc.ErrPanic)
	if _, err := kv.Put(testContext(t), &pb.PutRequest{Key: []byte("k")}); err != nil {
		t.Errorf("after the panic: %v", err)
	}
}
