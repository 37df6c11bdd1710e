package server

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var recordStates = flag.Bool("record-states", false, "rewrite testdata/states.golden")

// situation is what a node reports to its services, and for how long it has done so when the calls arrive.
type situation struct {
	name             string
	status           raftnode.Status
	lasted           time.Duration
	replayed, caught bool
}

func situations() []situation {
	const briefly, overdue, long = 250 * time.Millisecond, 2250 * time.Millisecond, 5250 * time.Millisecond
	type status = raftnode.Status
	cutOff := status{Ready: true, Impaired: true, Redirects: true, Obstacle: peerpb.Obstacle_NO_LEADER}
	repair := status{Leader: 2, Damage: "corrupt state file", Obstacle: peerpb.Obstacle_NOT_READY}
	stalled := func(o peerpb.Obstacle) status {
		return status{Ready: true, Leader: 2, Impaired: true, Redirects: true, Obstacle: o}
	}
	return []situation{
		{"replaying the WAL", status{Leader: 2, Obstacle: peerpb.Obstacle_NOT_READY}, briefly, false, false},
		{"repairing at a start", repair, briefly, true, false},
		{"catching up", status{Ready: true, Leader: 2}, briefly, true, false},
		{"cut off since the start", cutOff, long, true, false},
		{"no quorum since the start", status{Ready: true, Impaired: true}, long, true, false},
		{"serving", status{Ready: true, Leader: 2}, briefly, true, true},
		{"election", status{Ready: true}, briefly, true, true},
		{"quorum lost briefly", status{Ready: true, Impaired: true}, overdue, true, true},
		{"quorum lost", status{Ready: true, Impaired: true}, long, true, true},
		{"cut off briefly", cutOff, overdue, true, true},
		{"cut off", cutOff, long, true, true},
		{"lagging", stalled(peerpb.Obstacle_NONE), long, true, true},
		{"writes are not forwarded", stalled(peerpb.Obstacle_NOT_FORWARDING), long, true, true},
		{"disk stalled", stalled(peerpb.Obstacle_DISK_STALLED), long, true, true},
		{"leader does not commit", status{Ready: true, Leader: testMember, Obstacle: peerpb.Obstacle_NOT_COMMITTING}, long, true, true},
		{"repairing", repair, briefly, true, true},
	}
}

// situatedNode completes every read and write at once, so that a delay or an error comes from the services.
type situatedNode struct {
	*soloNode
	replayed, caughtUp chan struct{}
}

func (n situatedNode) CaughtUp() <-chan struct{} { return n.caughtUp }
func (n situatedNode) Replayed() <-chan struct{} { return n.replayed }

func closedIf(closed bool) chan struct{} {
	c := make(chan struct{})
	if closed {
		close(c)
	}
	return c
}

// stateCall makes one attempt. An open stream reports "open" in place of a deadline.
type stateCall struct {
	name string
	call func(context.Context, *grpc.ClientConn) error
}

var errStillOpen = status.Error(codes.Aborted, "open")

func stateCalls() []stateCall {
	key := []byte("k")
	get := func(serializable bool) *pb.RangeRequest {
		return &pb.RangeRequest{Key: key, Serializable: serializable}
	}
	only := func(_ any, err error) error { return err }
	untilItEnds := func(stream grpc.ClientStream, response any) error {
		if err := stream.RecvMsg(response); err != nil {
			return err
		}
		if err := stream.RecvMsg(response); status.Code(err) != codes.DeadlineExceeded {
			return err
		}
		return errStillOpen
	}
	return []stateCall{
		{"put", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: key}))
		}},
		{"get", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(pb.NewKVClient(c).Range(ctx, get(false)))
		}},
		{"serializable get", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(pb.NewKVClient(c).Range(ctx, get(true)))
		}},
		{"serializable stream", func(ctx context.Context, c *grpc.ClientConn) error {
			stream, err := pb.NewKVClient(c).RangeStream(ctx, get(true))
			if err != nil {
				return err
			}
			return only(stream.Recv())
		}},
		{"watch", func(ctx context.Context, c *grpc.ClientConn) error {
			stream, err := pb.NewWatchClient(c).Watch(ctx)
			if err != nil {
				return err
			}
			_ = stream.Send(create(&pb.WatchCreateRequest{Key: []byte("idle")})) // Recv returns the reason of a failure
			return untilItEnds(stream, new(pb.WatchResponse))
		}},
		{"lease grant", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(pb.NewLeaseClient(c).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60}))
		}},
		{"keep-alive", func(ctx context.Context, c *grpc.ClientConn) error {
			stream, err := pb.NewLeaseClient(c).LeaseKeepAlive(ctx)
			if err != nil {
				return err
			}
			_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}) // as above
			return untilItEnds(stream, new(pb.LeaseKeepAliveResponse))
		}},
		{"login", func(ctx context.Context, c *grpc.ClientConn) error {
			err := only(pb.NewAuthClient(c).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"}))
			if status.Code(err) == codes.FailedPrecondition { // the handler has run, and authentication is off
				return nil
			}
			return err
		}},
		{"unlock", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(v3lockpb.NewLockClient(c).Unlock(ctx, &v3lockpb.UnlockRequest{Key: key}))
		}},
		{"status", func(ctx context.Context, c *grpc.ClientConn) error {
			return only(pb.NewMaintenanceClient(c).Status(ctx, &pb.StatusRequest{}))
		}},
	}
}

// TestCallsInEachState records how the services treat each kind of call from each kind of client. The clock is simulated. After an
// intended change, run it with -record-states, and review the difference.
func TestCallsInEachState(t *testing.T) {
	var got bytes.Buffer
	for _, s := range situations() {
		synctest.Test(t, func(t *testing.T) { got.WriteString(recordSituation(t, s)) })
	}
	const path = "testdata/states.golden"
	if *recordStates {
		testkit.Must(t, os.WriteFile(path, got.Bytes(), 0o644))
	}
	want, err := os.ReadFile(path)
	testkit.Must(t, err)
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got.String(), "\n")); diff != "" {
		t.Errorf("(-recorded +now)\n%s", diff)
	}
}

// serveInMemory starts an edge that works with a simulated clock, and returns a connection to it.
func serveInMemory(t *testing.T, n node, cfg edgeConfig) (*edge, port.Local, *grpc.ClientConn) {
	l := port.NewLocal()
	return serveOn(t, l, n, cfg), l, dialInMemory(t, l.Dial)
}

func dialInMemory(t *testing.T, dial func(context.Context) (net.Conn, error), options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///member", append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))...)
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func twoMembers() []apply.Member {
	return []apply.Member{{ID: testMember, PeerURLs: []string{"http://a:2380"}}, {ID: 2, PeerURLs: []string{"http://b:2380"}}}
}

// withPeer is the surroundings of one of twoMembers.
type withPeer struct{ noPeers }

func (withPeer) members() []apply.Member { return twoMembers() }

// hiddenView has no view while the status is not ready, like a real node.
type hiddenView struct{ situatedNode }

func (hiddenView) View() *apply.View { return nil }

func recordSituation(t *testing.T, s situation) string {
	solo := newSoloNode(t, twoMembers()...)
	solo.status.Store(&s.status)
	situated := situatedNode{solo, closedIf(s.replayed), closedIf(s.caught)}
	var n node = situated
	if !s.status.Ready {
		n = hiddenView{situated}
	}
	cfg := redirectConfig()
	cfg.surroundings = withPeer{}
	e, l, _ := serveInMemory(t, n, cfg)
	conn := dialInMemory(t, l.Dial, apiext.WithEarlyHandshake())
	time.Sleep(s.lasted)

	var out strings.Builder
	fmt.Fprintf(&out, "== %s\n%s\n", s.name, recordProbes(t, e, conn))
	if !completesHandshake(t, l) {
		out.WriteString("handshakes are held, so the calls below need an earlier or a marked connection\n")
	}
	asGo := metadata.AppendToOutgoingContext(t.Context(), rpctypes.MetadataClientAPIVersionKey, "3.7")
	clients := []context.Context{
		asGo, clientv3.WithRequireLeader(asGo), t.Context(), clientv3.WithRequireLeader(t.Context()),
		apiext.WithInspection(t.Context()),
	}
	calls := stateCalls()
	outcomes := make([][5]string, len(calls))
	var wg sync.WaitGroup
	for i, c := range calls {
		for j, ctx := range clients {
			wg.Go(func() { outcomes[i][j] = outcomeOf(ctx, conn, c) })
		}
	}
	wg.Wait()
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\tGo client\twith leader\tother client\twith leader\tinspection")
	for i, c := range calls {
		fmt.Fprintf(table, "%s\t%s\n", c.name, strings.Join(outcomes[i][:], "\t"))
	}
	testkit.Must(t, table.Flush())
	return out.String() + "\n"
}

func recordProbes(t *testing.T, e *edge, conn *grpc.ClientConn) string {
	var failing []string
	for _, path := range []string{"/livez", "/readyz", "/readyz/serving", "/readyz/serializable_read", "/health", "/health?serializable=true"} {
		if ask(e.api, http.MethodGet, path).Code != http.StatusOK {
			failing = append(failing, path)
		}
	}
	r, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
	testkit.Must(t, err)
	if r.Status != healthpb.HealthCheckResponse_SERVING {
		failing = append(failing, "grpc.health.v1")
	}
	return strings.TrimSpace("failing probes: " + strings.Join(failing, " "))
}

// outcomeOf names the result of a call, and its delay in whole seconds.
func outcomeOf(ctx context.Context, conn *grpc.ClientConn, c stateCall) string {
	ctx, cancel := context.WithTimeout(ctx, 6*time.Second)
	defer cancel()
	start := time.Now()
	err := c.call(ctx, conn)
	outcome := strings.TrimPrefix(status.Convert(err).Message(), "etcdserver: ")
	switch {
	case err == nil:
		outcome = "served"
	case err == errStillOpen:
		return "served"
	case status.Code(err) == codes.DeadlineExceeded:
		return "waits"
	case outcome == apiext.RedirectMessage:
		outcome = "redirected"
	case strings.Contains(outcome, "waiting for the applied index"):
		outcome = "not ready"
	case strings.HasPrefix(outcome, "request timed out"):
		outcome = "timeout"
	}
	if delay := time.Since(start).Round(time.Second); delay > 0 {
		return fmt.Sprint(outcome, " after ", delay)
	}
	return outcome
}
