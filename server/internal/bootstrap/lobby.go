package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/internal/certs"
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/transport"
)

// Ports are the member's listeners, which nothing serves yet, and its certificates.
type Ports struct {
	Peers, Clients     []*port.Listener
	PeerTLS, ClientTLS *certs.Side // nil without TLS
}

// lobby is the temporary server on the ports of a member that has no Raft node yet. Each side starts when it is first needed, and both end
// with close. One goroutine calls its methods.
type lobby struct {
	Ports
	peer   *transport.Newcomer // calls other members, and recognizes their calls back
	status atomic.Pointer[takeover.Status]
	logger hclog.Logger

	stopPeers, stopClients func() // nil while that side is not served
}

func newLobby(ports Ports, logger hclog.Logger) *lobby {
	l := &lobby{Ports: ports, peer: ports.newPeer(), logger: logger}
	l.status.Store(&takeover.Status{})
	l.peer.Takeover = func() []byte { return l.status.Load().Encode() }
	return l
}

func (p Ports) newPeer() *transport.Newcomer {
	peer := transport.NewNewcomer(p.PeerTLS.Dialer())
	peer.UseRevocations(Certificates(p.PeerTLS))
	return peer
}

// Certificates converts a side to an interface value that is nil without TLS.
func Certificates(side *certs.Side) port.Certificates {
	if side == nil {
		return nil
	}
	return side
}

// servePeers responds to members that call back or poll.
func (l *lobby) servePeers() {
	if l.stopPeers == nil {
		server := grpc.NewServer(transport.ServerOptions()...)
		l.peer.Register(server)
		share, _ := port.ShareOut(resources.OpenFiles())
		l.stopPeers = l.serve("peer", share, l.Peers, l.PeerTLS, server.Serve, nil, server.Stop)
	}
}

// agreeToBootstrap tells the other members of --initial-cluster from now on that this member would bootstrap a cluster with that ID.
func (l *lobby) agreeToBootstrap(cluster uint64) {
	l.close()
	l.peer.Founds = cluster
	l.servePeers()
}

// publish starts a long wait, or updates its status. The client ports then respond to /livez, so that a supervisor does not restart the member.
func (l *lobby) publish(status takeover.Status) {
	l.status.Store(&status)
	if l.servePeers(); l.stopClients == nil {
		web := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: l, ConnContext: port.WithVisitor, Protocols: new(http.Protocols)}
		web.Protocols.SetHTTP1(true)
		web.Protocols.SetUnencryptedHTTP2(true)
		_, share := port.ShareOut(resources.OpenFiles())
		l.stopClients = l.serve("client", share, l.Clients, l.ClientTLS, nil, web.Serve, func() { _ = web.Close() }) // the listeners are closed
	}
}

// ServeHTTP passes liveness probes, and refuses all other requests. The cause of the wait names members and paths, and the member does
// not know yet whether authentication is on, so only certificate users get that cause.
func (l *lobby) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close")
	status, doing := l.status.Load(), "this member is preparing its data directory: "
	if status.Offer != nil {
		doing = "this member is waiting for the takeover from etcd: "
	}
	reason := doing + "see its server log"
	if status.Waiting != "" && isCertificateUser(r) {
		reason = doing + status.Waiting
	}
	switch {
	case r.URL.Path == "/livez":
		_, _ = io.WriteString(w, "ok\n") // the client may be gone
	case strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", fmt.Sprint(int(codes.Unavailable)))
		w.Header().Set("Grpc-Message", url.PathEscape(reason))
	default:
		http.Error(w, reason, http.StatusServiceUnavailable)
	}
}

func isCertificateUser(r *http.Request) bool {
	v := port.VisitorOf(r.Context())
	if v == nil {
		return false
	}
	name, login := v.CommonName()
	return login && name != ""
}

// serve borrows listeners until stop. Meanwhile it reloads their certificates, and closes revoked connections.
func (l *lobby) serve(
	kind string, share port.Share, listeners []*port.Listener, side *certs.Side, serveGRPC, serveHTTP func(net.Listener) error, shutDown func(),
) (stop func()) {
	doors := &port.Doors{Places: port.NewPlaces(share, kind, prometheus.NewRegistry()), Certificates: Certificates(side), Logger: l.logger}
	doors.Places.Guards = guards.NewLog(l.logger.With("port", kind), prometheus.NewRegistry())
	if serveGRPC == nil {
		doors.Hold = context.Background // gRPC clients keep using the other members; stop closes their connections
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running errgroup.Group
	running.Go(func() error { doors.Watch(ctx); return nil })
	var takeBack []func()
	for _, listener := range port.Distinct(listeners) {
		lent, back := listener.Lend()
		takeBack = append(takeBack, back)
		running.Go(func() error { return doors.Serve(lent, serveGRPC, serveHTTP) })
	}
	if kind == "peer" { // this side runs whenever the other does
		for _, side := range []*certs.Side{l.PeerTLS, l.ClientTLS} {
			if side != nil {
				running.Go(func() error { side.Run(ctx); return nil })
			}
		}
	}
	return func() {
		cancel()
		doors.Shut()
		shutDown()
		if err := running.Wait(); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, grpc.ErrServerStopped) {
			l.logger.Warn("failed to serve connections during the start", "port", kind, "error", err)
		}
		for _, back := range takeBack {
			back()
		}
	}
}

func (l *lobby) close() {
	for _, stop := range []func(){l.stopClients, l.stopPeers} {
		if stop != nil {
			stop()
		}
	}
	l.stopClients, l.stopPeers = nil, nil
}
