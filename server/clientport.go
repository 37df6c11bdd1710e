package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/server/bdp"
	"github.com/quorumkv/quorumkv/server/port"
)

// clientPort serves gRPC and HTTP to clients, on any number of listeners, and the member's services to itself.
type clientPort struct {
	port.Doors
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
	p := &clientPort{
		Doors: port.Doors{
			Places: a.places, Logger: a.logger,
			ForOperators: func(path string) bool { return kindOf(path) == forOperators },
		},
		grpc: g, http: h, metrics: newMetricsServer(a), own: newInProcessServer(a), self: a.self,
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
	return p.Doors.Serve(l, nil, p.metrics.Serve)
}

func (p *clientPort) serveCalls(l net.Listener) error { return p.grpc.Serve(bdp.Listener(l)) }

// ServeSelf serves the member's connection to itself. Until it runs, calls on that connection wait.
func (p *clientPort) ServeSelf() error {
	if err := p.own.Serve(p.self.listener); !errors.Is(err, grpc.ErrServerStopped) { // the stop came first
		return err
	}
	return nil
}

// Shutdown stops accepting and lets requests finish until ctx ends; then, or at once if there are none, it closes every
// connection, the member's own last. Watches never finish, so ctx needs a deadline. No gRPC handler runs any more when
// it returns.
func (p *clientPort) Shutdown(ctx context.Context) {
	p.Shut()
	defer p.metrics.Close()
	over := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		farewell := time.AfterFunc(farewellLimit, p.own.Stop)
		<-over
		farewell.Stop()
	})()
	defer close(over)

	var group errgroup.Group
	group.Go(func() error {
		defer p.endBase()
		defer p.http.Close()
		return p.http.Shutdown(ctx)
	})
	group.Go(func() error {
		stop := context.AfterFunc(ctx, p.grpc.Stop)
		defer stop()
		p.grpc.GracefulStop()
		return nil
	})
	if err := group.Wait(); err != nil {
		p.Logger.Debug("requests were interrupted by the shutdown", "error", err)
	}
	p.own.GracefulStop()
	p.self.close()
}
