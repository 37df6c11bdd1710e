package lifecycle

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// credentials identify a client. They may change while the client runs, which lets one history span the introduction of TLS and of
// authentication.
type credentials struct {
	tls   atomic.Pointer[tls.Config] // nil: plain HTTP/2
	login atomic.Pointer[login]      // nil: anonymous
}

func (c *credentials) setLogin(l login) { c.login.Store(&l) }

// connection is a gRPC connection to one machine. Unlike etcd's client it never resends a request that may have been executed, and
// never tries another member.
type connection struct {
	*grpc.ClientConn
	pb.KVClient
	pb.WatchClient
	pb.AuthClient
	pb.ClusterClient
	pb.MaintenanceClient
}

func (r *run) connect(m *machine, c *credentials) *connection {
	options := append(dialOptions(m, c, func() bool { return true }), grpc.WithTransportCredentials(insecure.NewCredentials()))
	conn, err := grpc.NewClient("passthrough:///"+m.clientAddr, options...)
	r.must(err)
	return &connection{
		conn, pb.NewKVClient(conn), pb.NewWatchClient(conn), pb.NewAuthClient(conn), pb.NewClusterClient(conn), pb.NewMaintenanceClient(conn),
	}
}

var errNoEndpoint = errors.New("the machine is not among the client's endpoints")

// dialOptions apply the current credentials to each new connection and each request.
func dialOptions(m *machine, c *credentials, isEndpoint func() bool) []grpc.DialOption {
	s := &session{credentials: c}
	return []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			if !isEndpoint() {
				return nil, errNoEndpoint
			}
			if config := c.tls.Load(); config != nil {
				return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", m.clientAddr)
			}
			return new(net.Dialer).DialContext(ctx, "tcp", m.clientAddr)
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 100 * time.Millisecond},
			MinConnectTimeout: requestTimeout,
		}),
		grpc.WithChainUnaryInterceptor(s.unary),
		grpc.WithChainStreamInterceptor(s.stream),
	}
}

// session has the auth token of one connection.
type session struct {
	*credentials
	token atomic.Pointer[string]
}

// unary logs in when a request is refused for lack of a valid token, and sends the request again.
func (s *session) unary(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption) error {
	err := invoke(s.withToken(ctx), method, request, response, conn, options...)
	l := s.login.Load()
	if l == nil || !isAny(err, rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision) {
		return err
	}
	var granted pb.AuthenticateResponse
	err = invoke(ctx, pb.Auth_Authenticate_FullMethodName, &pb.AuthenticateRequest{Name: l.user, Password: l.password}, &granted, conn)
	if err != nil && !isAny(err, rpctypes.ErrAuthNotEnabled) {
		return err
	}
	s.token.Store(&granted.Token)
	return invoke(s.withToken(ctx), method, request, response, conn, options...)
}

// stream uses the token that unary requests keep valid.
func (s *session) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	return open(s.withToken(ctx), desc, conn, method, options...)
}

func (s *session) withToken(ctx context.Context) context.Context {
	if token := s.token.Load(); token != nil {
		return withToken(ctx, *token)
	}
	return ctx
}

func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

// isAny reports whether the error of a gRPC call is one of etcd's errors.
func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(rpctypes.Error(err), target) })
}

// httpGet fetches a path from the client port of a member.
func (r *run) httpGet(ctx context.Context, m *machine, path string) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if config := r.operator.root.tls.Load(); config != nil {
		transport.TLSClientConfig = config.Clone()
		transport.TLSClientConfig.NextProtos = nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, m.url(m.clientAddr)+path, nil)
	r.must(err)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
