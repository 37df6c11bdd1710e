package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/server/bdp"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/port"
)

// clientPort serves gRPC and HTTP to clients, on any number of listeners, and the member's services to itself.
type clientPort struct {
	port.Doors
	// probes are the listeners of the metrics server. They close last, because a proxy cuts its connections to a member whose check fails.
	probes  port.Doors
	api     *api
	grpc    *grpc.Server
	http    *http.Server
	metrics *http.Server // serves metrics and health alone
	own     *grpc.Server // at the other end of self
	self    *inProcess

	// base is the context of all HTTP requests. It ends when their connections are closed: net/http does not know those
	// that became WebSockets any more.
	base    context.Context
	endBase context.CancelFunc
}

// farewellLimit is how long a call that was cut off may take to give up what it holds, like a place in a queue. That
// takes a call to the member itself, which never ends without a quorum.
const farewellLimit = 200 * time.Millisecond

// newClientPort returns a port that serves clients with g and h.
func newClientPort(a *api, g *grpc.Server, h *http.Server) *clientPort {
	doors := func() port.Doors {
		return port.Doors{
			Places: a.places, Certificates: bootstrap.Certificates(a.clientTLS), Logger: a.logger,
			ForOperators: func(path string) bool { return kindOf(path) == forOperators },
			KeepAlive:    port.KeepAlive{Interval: a.cfg.GRPCKeepAliveInterval, Timeout: a.cfg.GRPCKeepAliveTimeout},
		}
	}
	p := &clientPort{
		Doors: doors(), probes: doors(), api: a,
		grpc: g, http: h, metrics: newMetricsServer(a), own: newInProcessServer(a), self: a.self,
	}
	if !a.cfg.ServeBeforeCatchUp {
		p.Hold = a.gate.HandshakeHold
	}
	p.base, p.endBase = context.WithCancel(context.Background())
	h.BaseContext = func(net.Listener) context.Context { return p.base }
	return p
}

// Serve serves l, which it closes in the end, until Shutdown. So do the others.
func (p *clientPort) Serve(l net.Listener) error { return p.Doors.Serve(l, p.serveCalls, p.http.Serve) }

// ServeGRPC serves only gRPC on l.
func (p *clientPort) ServeGRPC(l net.Listener) error { return p.Doors.Serve(l, p.serveCalls, nil) }

// ServeHTTP serves only HTTP on l.
func (p *clientPort) ServeHTTP(l net.Listener) error { return p.Doors.Serve(l, nil, p.http.Serve) }

// ServeMetrics serves only metrics and health on l.
func (p *clientPort) ServeMetrics(l net.Listener) error {
	return p.probes.Serve(l, nil, p.metrics.Serve)
}

func (p *clientPort) serveCalls(l net.Listener) error { return p.grpc.Serve(bdp.Listener(l)) }

// ServeSelf serves the member's connection to itself. Until it runs, calls on that connection wait.
func (p *clientPort) ServeSelf() error {
	if err := p.own.Serve(p.self.listener); !errors.Is(err, grpc.ErrServerStopped) { // the stop came first
		return err
	}
	return nil
}

// Shutdown waits for slow calls, stops accepting connections, and lets the accepted calls finish, at most until ctx ends. Then it closes
// every connection, the member's own last. No gRPC handler runs any more when it returns.
func (p *clientPort) Shutdown(ctx context.Context) {
	stop := p.api.beginStop()
	stop.awaitSlowCalls(ctx)
	p.Shut()
	ctx, cut := context.WithCancel(ctx)
	defer cut()
	var servers sync.WaitGroup
	servers.Go(func() { _ = p.http.Shutdown(ctx) }) // fails only if connections remain
	servers.Go(p.grpc.GracefulStop)
	closed := make(chan struct{})
	go func() {
		servers.Wait()
		close(closed)
	}()
	stop.drain(ctx, closed)

	cut()
	farewell := time.AfterFunc(farewellLimit, p.own.Stop)
	defer farewell.Stop()
	_ = p.http.Close() // its listeners are closed already
	p.endBase()
	p.grpc.Stop()
	<-closed
	p.own.GracefulStop()
	p.self.close()
	p.probes.Shut()
	_ = p.metrics.Close()
}
