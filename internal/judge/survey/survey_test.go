package survey

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// member is a server with authentication. Member 1 lists member 2 at another address.
type member struct {
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedAuthServer
	diagrpc.Server

	cluster, id uint64
	other       uiapi.Member
	delay       time.Duration // of Status
}

func (m *member) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.cluster, MemberId: m.id}
}

func (m *member) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: m.header(), Enabled: true}, nil
}

func authorize(ctx context.Context) error {
	if len(metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC)) == 0 {
		return rpctypes.ErrGRPCUserEmpty
	}
	return nil
}

func (m *member) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	select {
	case <-time.After(m.delay):
		return &pb.StatusResponse{Header: m.header()}, authorize(ctx)
	case <-ctx.Done():
		return nil, ctx.Err() // the client's deadline is the same instant, so a status could still reach it
	}
}

func (m *member) Diagnose(ctx context.Context, _ *diagrpc.DiagnoseRequest) (*diagrpc.Report, error) {
	members := []uiapi.Member{{ID: "1", Name: "n1", Answers: true}, m.other}
	return &diagrpc.Report{Status: uiapi.ClusterStatus{Leader: &uiapi.Leader{Name: "n1"}, Members: members}}, authorize(ctx)
}

// network connects a surveyor to members in memory, and records its clients.
type network struct {
	listeners map[string]*bufconn.Listener
	mu        sync.Mutex
	dials     []string
}

func (n *network) add(t *testing.T, address string, m *member) {
	server, l := grpc.NewServer(), bufconn.Listen(1<<16)
	pb.RegisterMaintenanceServer(server, m)
	pb.RegisterAuthServer(server, m)
	diagrpc.Register(server, m)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	n.listeners[address] = l
}

func (n *network) dial(ctx context.Context, endpoint string, anonymous bool, options ...grpc.DialOption) (*clientv3.Client, error) {
	config := clientv3.Config{Endpoints: []string{"http://127.0.0.1:1"}, Logger: zap.NewNop()}
	config.DialOptions = append(options, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		if l := n.listeners[endpoint]; l != nil {
			return l.DialContext(ctx)
		}
		<-ctx.Done() // as if a firewall dropped the packets
		return nil, ctx.Err()
	}))
	if !anonymous {
		config.Token = "secret"
	}
	n.mu.Lock()
	n.dials = append(n.dials, endpoint+" "+map[bool]string{true: "anonymous", false: "credentials"}[anonymous])
	n.mu.Unlock()
	client, err := clientv3.New(config)
	if err == nil {
		context.AfterFunc(ctx, func() { client.Close() })
	}
	return client, err
}

var quickReport = Questions{Report: &diagrpc.DiagnoseRequest{Quick: true}}

func TestWhatADiscoveredAddressGets(t *testing.T) {
	const same, foreign, absent = 7, 8, 0
	for name, tc := range map[string]struct {
		given, advertised string
		cluster           uint64 // at the advertised address
		unverified, known bool
		want              string
	}{
		"verified TLS":         {given: "https://a:1", advertised: "https://b:1", cluster: same, want: "credentials"},
		"unverified TLS":       {given: "https://a:1", advertised: "https://b:1", cluster: same, unverified: true, want: "anonymous"},
		"from TLS to plain":    {given: "https://a:1", advertised: "http://b:1", cluster: same, want: "anonymous"},
		"plain":                {given: "http://a:1", advertised: "http://b:1", cluster: same, want: "anonymous"},
		"plain, other cluster": {given: "http://a:1", advertised: "http://b:1", cluster: foreign, want: "anonymous"},
		"unreachable":          {given: "http://a:1", advertised: "http://b:1", cluster: absent, want: "anonymous"},
		"loopback":             {given: "http://a:1", advertised: "http://localhost:1", cluster: same},
		"unspecified":          {given: "a:1", advertised: "http://0.0.0.0:1", cluster: same},
		"IPv6 loopback":        {given: "a:1", advertised: "http://[::1]:1", cluster: same},
		"both on loopback":     {given: "127.0.0.1:1", advertised: "http://localhost:2", cluster: same, want: "anonymous"},
		"reached by its peer":  {given: "http://a:1", advertised: "http://b:1", cluster: same, known: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{listeners: map[string]*bufconn.Listener{}}
			other := uiapi.Member{ID: "2", Name: "n2", URL: tc.advertised + uiapi.Path, Answers: tc.known}
			n.add(t, tc.given, &member{cluster: same, id: 1, other: other})
			if tc.cluster != absent {
				n.add(t, tc.advertised, &member{cluster: tc.cluster, id: 2, other: other})
			}
			trusts := func(endpoint string) bool { return strings.HasPrefix(endpoint, "https:") && !tc.unverified }
			began := time.Now()
			result := Surveyor{Dial: n.dial, Timeout: time.Minute, Trusts: trusts}.Judge(t.Context(), []string{tc.given}, quickReport)
			got := strings.ReplaceAll(strings.Join(n.dials[1:], " "), tc.advertised+" ", "")
			if got != tc.want || (result.Split != nil) != (tc.cluster == foreign) || time.Since(began) > time.Second {
				t.Errorf("%s: dialed %q, want %q; took %v, and found the split %v", name, got, tc.want, time.Since(began), result.Split)
			}
		})
	}
}

func TestSlowEndpointIsNoFinding(t *testing.T) {
	for delay, wantFinding := range map[time.Duration]bool{4 * time.Second: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{listeners: map[string]*bufconn.Listener{}}
			other := uiapi.Member{ID: "2", Name: "n2", Answers: true}
			n.add(t, "a", &member{cluster: 7, id: 1, other: other})
			n.add(t, "b", &member{cluster: 7, id: 2, other: other, delay: delay})
			result := Surveyor{Dial: n.dial, Timeout: 5 * time.Second}.Judge(t.Context(), []string{"a", "b"}, quickReport)
			if got := slices.ContainsFunc(result.Report.Findings, func(f diagrpc.Finding) bool { return f.Rule == "endpoint-down" }); got != wantFinding {
				t.Errorf("a response after %v: %v", delay, result.Report.Findings)
			}
		})
	}
}
