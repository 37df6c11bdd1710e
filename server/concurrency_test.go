package server

import (
	"context"
	"net/http"
	"runtime"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// watchOn returns a stream with one watcher, which lasts until its context ends.
func watchOn(ctx context.Context, conn *grpc.ClientConn) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	_ = stream.Send(create(&pb.WatchCreateRequest{Key: []byte("k")})) // Recv tells what went wrong
	_, err = stream.Recv()
	return stream, err
}

// With too many calls open, those that last are refused first, then all but an operator's.
func TestConcurrencyLimit(t *testing.T) {
	for name, c := range map[string]struct {
		spare      int  // goroutines that there may be beside those there are
		memory     bool // is there to spare
		put, watch codes.Code
		refused    string
	}{
		"normal":                      {1000, false, codes.OK, codes.OK, "0"},
		"high":                        {-100, false, codes.OK, codes.Unavailable, "2"},
		"critical":                    {-1000, false, codes.ResourceExhausted, codes.Unavailable, "3"},
		"high, with spare memory":     {-100, true, codes.OK, codes.OK, "0"},
		"critical, with spare memory": {-1400, true, codes.ResourceExhausted, codes.Unavailable, "3"},
	} {
		t.Run(name, func(t *testing.T) {
			// Those of the test itself come and go.
			end := make(chan struct{})
			defer close(end)
			for range 1500 {
				go func() { <-end }()
			}
			e := serve(t, newSoloNode(t), testConfig())
			guaranteed := runtime.NumGoroutine() + c.spare
			e.api.concurrency.Guaranteed = func() int { return guaranteed }
			e.api.concurrency.SpareMemory = func() bool { return c.memory }
			for range 1000 { // the limit counts the goroutines only after a number of calls
				if err := e.api.concurrency.Admit(t.Context(), "/health"); err != nil {
					t.Fatal(err)
				}
			}
			conn := e.dial(t)
			if err := putOn(t, conn); status.Code(err) != c.put {
				t.Errorf("put: %v, want %v", err, c.put)
			}
			_, err := watchOn(testContext(t), conn)
			if status.Code(err) != c.watch || err != nil && !strings.Contains(err.Error(), "too many concurrent requests") {
				t.Errorf("watch: %v, want %v", err, c.watch)
			}
			if _, err := pb.NewMaintenanceClient(conn).Status(testContext(t), &pb.StatusRequest{}); err != nil {
				t.Errorf("status: %v", err)
			}
			refused := c.watch != codes.OK
			code, body := fetch(t, httpClient(t, false), "http://"+e.addr+"/v3/watch")
			if (code == http.StatusServiceUnavailable) != refused {
				t.Errorf("watch through the gateway: %d %s", code, body)
			}
			_, metrics := fetch(t, httpClient(t, false), "http://"+e.addr+"/metrics")
			if want := "quorumkv_calls_refused_total " + c.refused + "\n"; !strings.Contains(metrics, want) {
				t.Errorf("metrics lack %s", want)
			}
		})
	}
}

// Under overload, leases are still renewed. A connection that leaks keep-alive streams is refused before ordinary calls are.
func TestKeepAlivesAreRefusedLast(t *testing.T) {
	renew := func(ctx context.Context, conn *grpc.ClientConn) error {
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}) // Recv returns the error
		return errorOf(stream.Recv())
	}
	for percent, want := range map[int]struct{ leak, put, renewal codes.Code }{
		106: {},
		119: {leak: codes.Unavailable},
		137: {leak: codes.Unavailable, put: codes.ResourceExhausted},
		200: {codes.Unavailable, codes.ResourceExhausted, codes.Unavailable},
	} {
		e, ctx := serve(t, newSoloNode(t), testConfig()), testContext(t)
		e.api.concurrency.Guaranteed = func() int { return 100 }
		e.api.concurrency.Goroutines = func() int { return percent }
		e.api.concurrency.SpareMemory = func() bool { return false }
		for range 1000 { // the limit counts the goroutines only after a number of calls
			_ = e.api.concurrency.Admit(ctx, "/health")
		}
		leaking, other := e.dial(t), e.dial(t)
		leak, endLeak := context.WithCancel(ctx)
		for range 10 {
			_ = renew(leak, leaking)
		}
		got := want
		got.leak, got.put, got.renewal = status.Code(renew(leak, leaking)), status.Code(putOn(t, other)), status.Code(renew(ctx, other))
		if got != want {
			t.Fatalf("at %d %% of the limit: got %+v, want %+v", percent, got, want)
		}
		code, body, err := post(ctx, httpClient(t, false), e, "/v3/lease/keepalive", `{"ID":"1"}`)
		if (code == http.StatusOK) != (want.renewal == codes.OK) {
			t.Errorf("at %d %% of the limit, through the gateway: %d %s, %v", percent, code, body, err)
		}
		endLeak()
		testkit.Eventually(t, "closed streams no longer count", func() bool { return status.Code(renew(ctx, leaking)) == want.renewal })
	}
}
