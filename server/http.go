package server

import (
	"context"
	"encoding/json"
	"expvar"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/gateway"
	"github.com/quorumkv/quorumkv/server/internal/profiles"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/webguard"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// How long the headers of an HTTP request may take to arrive, and then its body, unless the body is a stream.
const (
	headerTimeout = 10 * time.Second
	bodyTimeout   = 2 * time.Minute
)

// newHTTPServer returns a server for what answers beside gRPC.
func newHTTPServer(a *api) *http.Server {
	s := a.httpServer(port.RelayGRPC(newHTTPHandler(a)))
	// A proxy's connection also carries gRPC streams, so it gets larger limits than net/http's defaults.
	s.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams:          int(min(a.cfg.MaxConcurrentStreams, math.MaxInt32)),
		MaxReceiveBufferPerStream:     streamWindowBytes,
		MaxReceiveBufferPerConnection: connectionWindowBytes - 1, // the largest valid value
	}
	return s
}

// newMetricsServer returns a server for metrics and health alone, for networks that shall see nothing else.
func newMetricsServer(a *api) *http.Server {
	return a.httpServer(a.webGuard().Wrap(a.withPage(false, a.observation().mux())))
}

// httpServer speaks HTTP/1.1 and HTTP/2. TLS is the port's: all that comes here is plain text.
func (a *api) httpServer(h http.Handler) *http.Server {
	s := &http.Server{
		Handler:           withTLS(h),
		ReadHeaderTimeout: a.headerTimeout, // from a request's first byte: a connection may be idle for as long as it likes
		ConnContext:       port.WithVisitor,
		ConnState:         port.TrackState,
		Protocols:         new(http.Protocols),
		// What goes wrong on a connection is the client's business.
		ErrorLog: a.logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	return s
}

// withTLS sets what a request says of its connection: the server does not know that it is secure.
func withTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if v := port.VisitorOf(r.Context()); v != nil {
			r.TLS = v.TLS()
		}
		next.ServeHTTP(w, r)
	})
}

// newHTTPHandler serves the endpoints that probes, scrapers and scripts know from etcd; bodies, codes and headers are
// etcd's to the byte.
func newHTTPHandler(a *api) http.Handler {
	guard := a.webGuard()
	guard.Origins, guard.OnlyHosts = a.cfg.CORS, true // as in etcd, these do not apply to the metrics port
	return gateway.RewriteBeta(guard.Wrap(a.withPage(true, a.endpoints().mux())))
}

// webGuard returns a guard that admits no page of another site.
func (a *api) webGuard() webguard.Guard {
	return webguard.Guard{Hosts: a.cfg.HostWhitelist, Forbidden: a.recordForbidden, ClientURLs: func() (urls []string) {
		for _, m := range (&observed{a, a.node}).Members() {
			urls = append(urls, m.ClientURLs...)
		}
		return urls
	}}
}

// withPage serves the web UI before everything else. The UI shows keys only if inside is set.
func (a *api) withPage(inside bool, next http.Handler) http.Handler {
	if !a.cfg.EnableUI {
		return next
	}
	page := a.pages(inside).mux()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := page.Handler(r); pattern != "" {
			page.ServeHTTP(w, r)
			return
		}
		// Only browsers are redirected: other clients get etcd's 404.
		if r.Method == http.MethodGet && r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
			http.Redirect(w, r, ui.Path, http.StatusTemporaryRedirect)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (a *api) pages(inside bool) routes { return routes{ui.Path: a.ui.Handler(inside)} }

// routes are handlers by their patterns.
type routes map[string]http.Handler

// mux serves the routes that have a rule.
func (r routes) mux() *http.ServeMux {
	mux := http.NewServeMux()
	for pattern, h := range r {
		if _, ruled := routeRules[pattern]; ruled {
			mux.Handle(pattern, h)
		}
	}
	return mux
}

// endpoints are all that there are beside gRPC.
func (a *api) endpoints() routes {
	r := a.observation()
	r["/version"] = getOnly(a.serveVersion)
	r["/debug/vars"] = a.forRoot(getOnly(serveMemStats))
	if a.cfg.EnablePprof {
		r["/debug/vars"] = a.forRoot(getOnly(expvar.Handler().ServeHTTP))
		for _, name := range []string{"", "cmdline", "profile", "symbol", "trace"} {
			r["/debug/pprof/"+name] = a.forRoot(profiles.Serve)
		}
	}
	if a.cfg.EnableGRPCGateway {
		r["/v3/"] = a.accepted.countHTTP(gateway.New(gateway.Config{
			Conn: a.self.conn, Paths: pathsOf, MaxMessageBytes: a.cfg.maxMessageBytes(), BodyTimeout: a.bodyTimeout,
			Requests: a.requests, Concurrency: a.concurrency,
		}))
	}
	return r
}

// serveMemStats is /debug/vars without the command line and the other variables, which may have secrets of an embedding program.
func serveMemStats(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_, _ = fmt.Fprintf(w, "{\n\"memstats\": %s\n}\n", expvar.Get("memstats")) // the client is gone if this fails
}

// observation is for what watches the member.
func (a *api) observation() routes {
	r := routes{"/metrics": a.metrics.Handler, "/readyz/serving": getOnly(a.serveServing)}
	for path, h := range a.health.Handlers() {
		r[path] = getOnly(h)
	}
	return r
}

// serveServing tells a load balancer whether clients should use this member. Unlike /readyz, it neither waits nor fails during an election,
// which would close the connections to all members. It logs nothing, because each proxy asks several times a second.
func (a *api) serveServing(w http.ResponseWriter, _ *http.Request) {
	if err := a.gate.Condition().Probe(failover.BalancerProbe); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = w.Write([]byte("ok\n")) // the client is gone if this fails
}

// forRoot serves an HTTP request only to the role root while authentication is on.
func (a *api) forRoot(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := a.permitRoot(authz.FromHTTP(r)); err != nil {
			http.Error(w, rpc.ErrorText(err), runtime.HTTPStatusFromCode(status.Code(err)))
			return
		}
		next(w, r)
	}
}

func getOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.Header().Set("Allow", http.MethodGet)
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		h(w, r)
	}
}

// tryRead reads a key that need not exist.
func (a *api) tryRead(ctx context.Context, serializable bool) error {
	r := &pb.RangeRequest{Key: []byte("health"), KeysOnly: true, Limit: 1}
	_, err := readView(authz.AsMember(ctx), a, serializable, &a.metrics.Range, r,
		func(_ context.Context, v *apply.View) (*pb.RangeResponse, error) { return apply.Range(v.KV, r) })
	return err
}

func (a *api) serveVersion(w http.ResponseWriter, _ *http.Request) {
	v := version.Versions{Server: version.Version, Cluster: "not_decided", Storage: "unknown"}
	if a.founded() {
		v.Cluster, v.Storage = dataVersion, dataVersion
	}
	body, _ := json.Marshal(v) // cannot fail: it has only strings
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}
