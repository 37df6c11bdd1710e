package server

import (
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port"
)

// These tests run on a simulated clock.

// readerRig is a member whose clients have the smallest flow-control windows.
type readerRig struct {
	*edge
	t        *testing.T
	node     *soloNode
	listener port.Local
	slow     bool // new connections receive 8 KiB in a second
}

func testReaders(t *testing.T, name string, budget int64, test func(*testing.T, *readerRig)) {
	t.Run(name, func(t *testing.T) {
		defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the cleanup of a reservation would run outside the bubble
		synctest.Test(t, func(t *testing.T) {
			r, cfg := &readerRig{t: t, node: newSoloNode(t)}, testConfig()
			cfg.responseMemory = budget
			r.edge, r.listener, _ = serveInMemory(t, r.node, cfg)
			r.api.responses.Available = func(int64) int64 { return math.MaxInt32 }
			test(t, r)
		})
	})
}

// required returns the result of a call, and ends the test if the call has failed.
func required[T any](result T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		testkit.Must(t, err)
		return result
	}
}

type trickle struct {
	net.Conn
	ended <-chan struct{}
}

func (c trickle) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	select {
	case <-time.After(time.Duration(n) * time.Second >> 13):
	case <-c.ended:
	}
	return n, err
}

func (r *readerRig) socket(ctx context.Context, _ string) (net.Conn, error) {
	conn, err := r.listener.Dial(ctx)
	if r.slow {
		conn = trickle{conn, r.t.Context().Done()}
	}
	return conn, err
}

func (r *readerRig) grpcConn() *grpc.ClientConn {
	return (&edge{addr: "passthrough:///member"}).dial(r.t, grpc.WithContextDialer(r.socket), grpc.WithStaticStreamWindowSize(64<<10))
}

// largeCall asks for the key "k00000", whose value is large. read receives the response, and ping makes a small call on the same connection.
type largeCall func(*readerRig) (read, ping func() error)

func largeGRPCCall(method string, request, response any) largeCall {
	return func(r *readerRig) (read, ping func() error) {
		conn := r.grpcConn()
		stream := required(conn.NewStream(r.t.Context(), &grpc.StreamDesc{ServerStreams: true}, method))(r.t)
		testkit.Must(r.t, stream.SendMsg(request))
		if method == pb.Watch_Watch_FullMethodName {
			testkit.Must(r.t, stream.RecvMsg(response)) // created
		}
		return func() error { return stream.RecvMsg(response) },
			func() error {
				return errorOf(pb.NewKVClient(conn).Range(r.t.Context(), &pb.RangeRequest{Key: []byte("x")}))
			}
	}
}

func largeHTTP2Call(r *readerRig) (read, ping func() error) {
	client := httpClient(r.t, true)
	transport := client.Transport.(*http.Transport)
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return r.socket(ctx, address) }
	transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}
	resp := required(client.Post("http://member/v3/kv/range", "application/json", strings.NewReader(`{"key":"azAwMDAw"}`)))(r.t)
	return func() error { return errorOf(io.Copy(io.Discard, resp.Body)) }, func() error {
		_, _, err := post(r.t.Context(), client, r.edge, "/v3/kv/range", `{"key":"eA=="}`)
		return err
	}
}

// A call that is not read gives up its memory although its connection has other traffic. A call that is read slowly does not.
func TestUnreadCallOnLiveConnection(t *testing.T) {
	get := &pb.RangeRequest{Key: []byte("k00000")}
	watch := create(&pb.WatchCreateRequest{Key: get.Key, StartRevision: 1})
	for name, call := range map[string]largeCall{
		"range":       largeGRPCCall(pb.KV_Range_FullMethodName, get, &pb.RangeResponse{}),
		"stream":      largeGRPCCall(pb.KV_RangeStream_FullMethodName, get, &pb.RangeStreamResponse{}),
		"transaction": largeGRPCCall(pb.KV_Txn_FullMethodName, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(get)}}, &pb.TxnResponse{}),
		"watch":       largeGRPCCall(pb.Watch_Watch_FullMethodName, watch, &pb.WatchResponse{}),
		"gateway":     largeHTTP2Call,
	} {
		for reader, slow := range map[string]bool{"slow": true, "stalled": false} {
			const budget = 128 << 10
			testReaders(t, name+", "+reader, budget, func(t *testing.T, r *readerRig) {
				r.node.fill(t, "k", 1, 600<<10) // 75 s for the slow reader
				r.slow = slow
				read, ping := call(r)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				pings := time.Tick(5 * time.Second)
				<-pings
				waiter := make(chan error, 1)
				go func() { waiter <- errorOf(r.api.responses.Reserve(ctx, 2*budget)) }()
				if synctest.Wait(); len(waiter) > 0 {
					t.Fatal("the response holds no memory")
				}
				for !slow && len(waiter) == 0 {
					_ = ping() // fails when the connection is closed
					<-pings
				}
				if err := read(); (err == nil) != slow {
					t.Errorf("the response ended with %v", err)
				}
				testkit.Must(t, <-waiter)
			})
		}
	}
}

// Streams that are not read hold one batch each, and all together no more than the limits. They lose no event, and delay no other stream.
func TestUnreadSmallBatchesAreBounded(t *testing.T) {
	const window, batchMemory, budget = 64 << 10, 128 << 10, 256 << 10
	for name, tc := range map[string]struct{ streams, puts, valueBytes, limit int }{
		"tiny events":  {1, 500, 200, 8 << 10},
		"one stream":   {1, 6, 30 << 10, 31 << 10},
		"many streams": {60, 4, 50 << 10, batchMemory + budget + budget/8},
	} {
		testReaders(t, name, budget, func(t *testing.T, r *readerRig) {
			r.api.watches.BatchMemory = batchMemory
			conn, streams := r.grpcConn(), make([]pb.Watch_WatchClient, tc.streams)
			for i := range streams {
				streams[i] = required(watchOn(testContext(t), conn))(t)
			}
			for range tc.puts {
				r.put("k", tc.valueBytes)
			}
			if unsent := int(counted(t, r.api.metrics.SentBytes)) - tc.streams*window; unsent > tc.limit {
				t.Errorf("at least %d bytes are encoded and unsent, want at most %d", unsent, tc.limit)
			}

			other := required(watchOn(testContext(t), r.grpcConn()))(t)
			r.put("k", 1)
			nextResponse(t, other)

			results := make(chan error, len(streams))
			for _, stream := range streams {
				go func() {
					var m *pb.WatchResponse
					var err error
					for events := 0; events <= tc.puts && err == nil; events += len(m.GetEvents()) {
						m, err = stream.Recv()
					}
					results <- err
				}()
			}
			for range streams {
				testkit.Must(t, <-results)
			}
			if synctest.Wait(); r.api.responses.Reserved() != 0 {
				t.Errorf("%d bytes stay reserved", r.api.responses.Reserved())
			}
			required(r.api.responses.Reserve(t.Context(), budget))(t)
			r.put("k", tc.valueBytes) // needs no reservation, unless a charge has leaked
			if waiting := r.api.responses.Queued(); tc.streams == 1 && waiting > 0 {
				t.Errorf("a small batch waits for %d bytes", waiting)
			}
		})
	}
}

// The responses of a connection take turns, so on a slow link each of them can go without progress for longer than the timeout.
func TestConcurrentResponsesOnSlowLink(t *testing.T) {
	const calls, valueBytes, budget = 40, 100 << 10, 6 << 20
	testReaders(t, "range", budget, func(t *testing.T, r *readerRig) {
		r.node.fill(t, "k", 1, valueBytes)
		r.slow = true
		kv, results := pb.NewKVClient(r.grpcConn()), make(chan error, calls)
		for range calls {
			go func() { results <- errorOf(kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("k00000")})) }()
		}
		<-time.After(10 * time.Second)
		if held := r.api.responses.Reserved(); held <= budget/2 {
			t.Fatalf("the responses hold only %d bytes", held)
		}
		required(r.api.responses.Reserve(t.Context(), budget/2))(t)
		for range calls {
			testkit.Must(t, <-results)
		}
	})
}

// Other traffic does not make unread calls look as if they were waiting for their turn.
func TestUnreadCallsBesideOtherTraffic(t *testing.T) {
	const streams, budget = 150, 24 << 20
	for name, tc := range map[string]struct {
		getBytes int
		interval time.Duration
	}{
		"little traffic": {100, 5 * time.Second},
		"much traffic":   {50 << 10, 250 * time.Millisecond},
	} {
		testReaders(t, name, budget, func(t *testing.T, r *readerRig) {
			r.put("x", tc.getBytes)
			conn := r.grpcConn()
			for range streams {
				required(watchOn(t.Context(), conn))(t)
			}
			r.put("k", 150<<10)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			waiter := make(chan error, 1)
			go func() { waiter <- errorOf(r.api.responses.Reserve(ctx, budget/2)) }()
			if synctest.Wait(); len(waiter) > 0 {
				t.Fatal("the streams hold too little memory")
			}
			for gets := time.Tick(tc.interval); len(waiter) == 0; <-gets {
				_, _ = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("x")}) // fails when the connection is closed
			}
			testkit.Must(t, <-waiter)
		})
	}
}

func (r *readerRig) put(key string, bytes int) {
	required(r.node.Propose(r.t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: make([]byte, bytes)}}))(r.t)
	<-time.After(20 * time.Millisecond) // streams rest after an event for many watchers
	synctest.Wait()
}

// A small batch does not wait indefinitely for the leaked streams of its own connection. The connection is closed, and the watch can resume.
func TestSmallBatchBehindOwnUnreadStreams(t *testing.T) {
	testReaders(t, "watch", 256<<10, func(t *testing.T, r *readerRig) {
		r.api.watches.BatchMemory = 128 << 10
		conn := r.grpcConn()
		for range 20 {
			required(watchOn(t.Context(), conn))(t)
		}
		for range 3 {
			r.put("k", 50<<10)
		}
		r.put("healthy", 10<<10)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		watch := func() pb.Watch_WatchClient {
			stream := required(pb.NewWatchClient(conn).Watch(ctx))(t)
			testkit.Must(t, stream.Send(create(&pb.WatchCreateRequest{Key: []byte("healthy"), StartRevision: 1})))
			nextResponse(t, stream) // created
			return stream
		}
		healthy, result := watch(), make(chan error, 1)
		go func() { result <- errorOf(healthy.Recv()) }()
		for gets := time.Tick(5 * time.Second); len(result) == 0; <-gets {
			_, _ = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("x")}) // fails when the connection is closed
		}
		if err := <-result; status.Code(err) != codes.Unavailable {
			t.Fatalf("the wait ended with %v, want Unavailable", err)
		}
		if events := nextResponse(t, watch()).Events; len(events) != 1 {
			t.Errorf("the resumed watch got %d events, want 1", len(events))
		}
	})
}
