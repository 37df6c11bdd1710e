package clientretry

import (
	"context"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func TestRetryRule(t *testing.T) {
	type testCase struct {
		name, call string
		endpoints  int
		err        error
		failures   int // the number of attempts that end with err
		attempts   int
		output     string
	}
	cases := []testCase{
		{"resumes", "watch", 3, apiext.ErrRedirect, 1, 2, "revision 1\nrevision 2"},
		{"resumes at the revision of its creation", "watch-now", 3, apiext.ErrRedirect, 2, 3, "revision 7\nrevision 8"},
		{"resumes", "keep-alive", 3, apiext.ErrRedirect, 1, 2, "renewed\nrenewed"},
		{"gives up", "put", 3, apiext.ErrRedirect, math.MaxInt, 100, apiext.ErrRedirect.Error()},
		{"gives up with one endpoint", "put", 1, apiext.ErrRedirect, math.MaxInt, 100, apiext.ErrRedirect.Error()},
	}
	for _, call := range []string{"put", "txn"} {
		cases = append(cases, testCase{"is repeated", call, 3, apiext.ErrRedirect, 2, 3, ""})
		for name, err := range map[string]error{
			"a prefix":     status.Error(codes.Unavailable, "quorumkv: "+apiext.RedirectMessage),
			"a suffix":     status.Error(codes.Unavailable, apiext.RedirectMessage+": no leader"),
			"another code": status.Error(codes.Internal, apiext.RedirectMessage),
			"no leader":    rpctypes.ErrGRPCNoLeader,
			"a timeout":    rpctypes.ErrGRPCTimeout,
		} {
			cases = append(cases, testCase{"is not repeated after " + name, call, 3, err, 1, 1, rpctypes.Error(err).Error()})
		}
	}
	for version := range moduleFiles {
		program := Program(t, version)
		for _, c := range cases {
			t.Run(fmt.Sprintf("%s/%s %s", version, c.call, c.name), func(t *testing.T) {
				t.Parallel()
				m := &mockCluster{err: c.err, failures: c.failures}
				got := cluster.Run(t, program, append([]string{c.call}, m.start(t, c.endpoints)...), time.Minute)
				if got.Code != 0 || strings.TrimSpace(got.Stdout) != c.output {
					t.Errorf("exit code %d and output %q, want 0 and %q\n%s", got.Code, got.Stdout, c.output, got.Stderr)
				}
				m.mu.Lock()
				defer m.mu.Unlock()
				if len(m.attempts) != c.attempts {
					t.Errorf("%d attempts, want %d", len(m.attempts), c.attempts)
				}
				for i, a := range m.attempts {
					if !strings.HasPrefix(a.version, version) {
						t.Errorf("attempt %d has the client-api-version %q, want %s", i+1, a.version, version)
					}
					if i > 0 && c.endpoints > 1 && a.member == m.attempts[i-1].member {
						t.Errorf("attempt %d went to the member that had just refused the call", i+1)
					}
				}
			})
		}
	}
}

// mockCluster fails the first attempts of a call, whichever members receive them.
type mockCluster struct {
	err      error
	failures int

	mu       sync.Mutex
	attempts []attempt
}

type attempt struct {
	member  uint64
	version string
}

func (c *mockCluster) start(t *testing.T, members int) (endpoints []string) {
	for id := range uint64(members) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		testkit.Must(t, err)
		server, member := grpc.NewServer(), &mockMember{cluster: c, header: &pb.ResponseHeader{MemberId: id}}
		pb.RegisterKVServer(server, member)
		pb.RegisterWatchServer(server, member)
		pb.RegisterLeaseServer(server, member)
		go server.Serve(listener)
		t.Cleanup(server.Stop)
		endpoints = append(endpoints, listener.Addr().String())
	}
	return endpoints
}

type mockMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	cluster *mockCluster
	header  *pb.ResponseHeader
}

// record records an attempt, and returns the error with which it must end.
func (m *mockMember) record(ctx context.Context) error {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	version := strings.Join(metadata.ValueFromIncomingContext(ctx, "client-api-version"), ",")
	c.attempts = append(c.attempts, attempt{m.header.MemberId, version})
	if len(c.attempts) <= c.failures {
		return c.err
	}
	return nil
}

func (m *mockMember) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{Header: m.header}, nil
}

func (m *mockMember) Put(ctx context.Context, _ *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{Header: m.header}, m.record(ctx)
}

func (m *mockMember) Txn(ctx context.Context, _ *pb.TxnRequest) (*pb.TxnResponse, error) {
	return &pb.TxnResponse{Header: m.header}, m.record(ctx)
}

// Watch sends one event at the requested revision, so the client's output shows where it resumed. Without one, it sends none.
func (m *mockMember) Watch(stream pb.Watch_WatchServer) error {
	r, err := stream.Recv()
	if err != nil {
		return err
	}
	header := &pb.ResponseHeader{Revision: r.GetCreateRequest().GetStartRevision()}
	if header.Revision == 0 {
		return m.respond(stream, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 7}, Created: true})
	}
	events := []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: header.Revision}}}
	return m.respond(stream, &pb.WatchResponse{Header: header, Created: true}, &pb.WatchResponse{Header: header, Events: events})
}

// LeaseKeepAlive confirms one renewal. The client sends the next after a third of the TTL.
func (m *mockMember) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	r, err := stream.Recv()
	if err != nil {
		return err
	}
	return m.respond(stream, &pb.LeaseKeepAliveResponse{Header: m.header, ID: r.ID, TTL: 15})
}

// respond sends responses, and then fails the stream or keeps it open.
func (m *mockMember) respond(stream grpc.ServerStream, responses ...any) error {
	failure := m.record(stream.Context())
	for _, r := range responses {
		if err := stream.SendMsg(r); err != nil {
			return err
		}
	}
	if failure == nil {
		<-stream.Context().Done()
	}
	return failure
}
