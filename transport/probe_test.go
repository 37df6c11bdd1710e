package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// closingListener closes every connection, as a TCP proxy does for a dead member.
type closingListener struct{ net.Listener }

func (l closingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn.Close()
	}
}

func TestProbeOfSilentPeer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections
	testkit.Must(t, err)
	defer listener.Close()
	for _, scheme := range []string{"http://", "https://"} {
		testkit.Eventually(t, "ErrSilent", func() bool { // on a busy machine, even the dial can time out
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			_, err := NewNewcomer(nil).Probe(ctx, scheme+listener.Addr().String())
			return errors.Is(err, ErrSilent)
		})
	}
}

func TestProbeOfUnidentifiedPeers(t *testing.T) {
	server, trusting := selfSigned(t)
	_, otherCA := selfSigned(t)
	mutual, modern, outdated, tomorrow := server.Clone(), server.Clone(), trusting.Clone(), trusting.Clone()
	mutual.ClientAuth, modern.MinVersion, outdated.MaxVersion = tls.RequireAnyClientCert, tls.VersionTLS13, tls.VersionTLS12
	tomorrow.Time = func() time.Time { return time.Now().AddDate(0, 0, 1) }

	serveGRPC := func(register func(*grpc.Server), options ...grpc.ServerOption) string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		testkit.Must(t, err)
		s := grpc.NewServer(options...)
		register(s)
		var serving sync.WaitGroup
		serving.Go(func() { s.Serve(listener) })
		t.Cleanup(func() { s.Stop(); serving.Wait() })
		return listener.Addr().String()
	}
	joiner := func(c *tls.Config) string {
		return serveGRPC(NewNewcomer(nil).Register, grpc.Creds(credentials.NewTLS(c)))
	}
	firstRelease := serveGRPC(func(s *grpc.Server) { peerpb.RegisterPeerServer(s, peerpb.UnimplementedPeerServer{}) })
	full := serveGRPC(func(*grpc.Server) {}, grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return status.Error(codes.Unavailable, "too many connections: the limit is reached")
	}))
	serveHTTP := func(code int, start func(*httptest.Server)) string {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(code)
			io.WriteString(w, `{"etcdserver":"3.6.0"}`)
		}))
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(s)
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	plainEtcd, secureEtcd := serveHTTP(http.StatusOK, (*httptest.Server).Start), serveHTTP(http.StatusOK, (*httptest.Server).StartTLS)
	httpProxy := serveHTTP(http.StatusServiceUnavailable, (*httptest.Server).Start)
	tcpProxy := serveHTTP(http.StatusOK, func(s *httptest.Server) { s.Listener = closingListener{s.Listener}; s.Start() })

	for name, tc := range map[string]struct {
		url     string
		client  *tls.Config
		running bool
		says    string
	}{
		"untrusted server":      {"https://" + joiner(server), otherCA, true, "unknown authority"},
		"rejected client":       {"https://" + joiner(mutual), trusting, true, ""}, // a reset can overtake the alert
		"expired certificate":   {"https://" + joiner(server), tomorrow, true, "expired"},
		"no common version":     {"https://" + joiner(modern), outdated, true, "protocol version"},
		"TLS is not configured": {"https://" + joiner(server), nil, true, "no peer certificate"},
		"plaintext against TLS": {"http://" + joiner(server), nil, true, "it uses TLS"},
		"TLS against plaintext": {"https://" + plainEtcd, trusting, true, "requires TLS"},
		"untrusted etcd":        {"https://" + secureEtcd, otherCA, true, "unknown authority"},
		"the first release":     {"http://" + firstRelease, nil, true, "not implemented"},
		"connection limit":      {"http://" + full, nil, true, "too many connections"},
		"a joiner":              {"https://" + joiner(server), trusting, false, notYet},
		"a joiner that has TLS": {"http://" + joiner(server), trusting, false, ""},
		"only an HTTP proxy":    {"http://" + httpProxy, trusting, false, ""},
		"only a TCP proxy":      {"https://" + tcpProxy, trusting, false, ""},
		"nothing":               {"unixs://" + t.TempDir() + "/none", nil, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
			defer cancel()
			n := NewNewcomer(nil)
			n.dialer.patience = testkit.Timeout
			if tc.client != nil {
				n.dialer.tls = func(string) *tls.Config { return tc.client }
			}
			_, err := n.Probe(ctx, tc.url)
			if err == nil || errors.Is(err, ErrUnidentified) != tc.running || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("got %v, want an error with %q that matches ErrUnidentified: %t", err, tc.says, tc.running)
			}
		})
	}
}
