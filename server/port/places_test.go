package port

import (
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

func TestShareOut(t *testing.T) {
	for descriptors, want := range map[int]struct{ clients, own int }{
		16: {6, 8}, 256: {104, 128}, 1024: {816, 128}, 4096: {3504, 512}, 20_000: {19_280, 640}, 1 << 20: {1<<20 - 640 - 80, 640},
	} {
		peers, clients := ShareOut(descriptors)
		if clients.Clients != want.clients || descriptors-clients.total() != want.own || peers.total() > want.own/2 {
			t.Errorf("%d: peers %+v, clients %+v", descriptors, peers, clients)
		}
	}
}

// A spare connection that is used at last keeps its place.
func TestSpareConnectionInUseStays(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	places := NewPlaces(Share{Clients: 1, Operators: 1, Waiting: 2}, "client", prometheus.NewRegistry())
	d := &Doors{Places: places, Logger: hclog.NewNullLogger()}
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, health.NewServer())
	served := make(chan error, 1)
	go func() { served <- d.Serve(l, g.Serve, new(http.Server).Serve) }()
	defer func() {
		d.Shut()
		g.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()

	spare, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer spare.Close()
	if _, err := spare.Write(porttest.Frames(t, func(f *http2.Framer) { _ = f.WritePing(false, [8]byte{}) })); err != nil {
		t.Fatal(err)
	}
	for standingOf(places, waiting) == 0 {
		time.Sleep(time.Millisecond)
	}
	request := porttest.Frames(t, porttest.Headers(":method", "POST", ":scheme", "http", ":path", "/etcdserverpb.Watch/Watch",
		":authority", "a", "content-type", "application/grpc", "te", "trailers"))[len(http2.ClientPreface):]
	for i := range request { // in pieces, as a network may have it
		if _, err := spare.Write(request[i : i+1]); err != nil {
			t.Fatal(err)
		}
	}
	for standingOf(places, client) == 0 {
		time.Sleep(time.Millisecond)
	}
	other, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	err = other.Invoke(t.Context(), "/etcdserverpb.KV/Put", &emptypb.Empty{}, &emptypb.Empty{})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "too many connections") {
		t.Errorf("another took its place: %v", err)
	}
}

// endingConn is a connection that ends as soon as its request was read.
type endingConn struct {
	net.Conn
	text string
	end  func()
}

func (c endingConn) Read(p []byte) (int, error) {
	defer c.end()
	return copy(p, c.text), nil
}

// A member that stops while it reads a first request has not refused anybody: the log would send its operator to look for a crowd.
func TestConnectionEndedByAStopIsNotRefused(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	places := NewPlaces(Share{Clients: 1, Operators: 1, Waiting: 2}, "client", prometheus.NewRegistry())
	logger := hclog.New(&hclog.LoggerOptions{Output: &log})
	places.Guards = guards.NewLog(logger, prometheus.NewRegistry())
	m := newConnMux(l, &Doors{Places: places, Logger: logger})
	defer m.Close()
	near, far := net.Pipe()
	defer far.Close()
	var v *Visitor
	v = places.Enter(endingConn{near, "GET /version HTTP/1.1\r\nHost: a\r\n\r\n", func() { v.Close() }})
	if m.admit(v, func(*recorder) {}) != nil || log.Len() > 0 {
		t.Errorf("served, or logged: %s", &log)
	}
}

func standingOf(p *Places, s standing) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at[s].Len()
}
