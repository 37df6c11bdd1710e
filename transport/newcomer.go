package transport

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/certs/revocable"
	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// minToken is how long the token of a newcomer is at least, so that nobody else has the same one.
const minToken = 16

// Newcomer is a process that wants to become a member, until it has a Transport.
type Newcomer struct {
	// Founds is the cluster that this process would found together with others; 0: none. It is set before Register.
	Founds uint64
	// Takeover, if it is set before Register, returns the document for peers that poll this process during a takeover.
	Takeover func() []byte

	token  []byte
	dialer dialer

	mu      sync.Mutex
	callers []Caller // the latest maxCallers calls
}

// maxCallers covers one call from each member of the largest cluster.
const maxCallers = 64

// Callers returns the latest calls of members that took this process for one of their peers.
func (n *Newcomer) Callers() []Caller {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.callers)
}

func (n *Newcomer) called(c Caller) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.callers = append(n.callers[max(0, len(n.callers)+1-maxCallers):], c)
}

// NewNewcomer returns a process that is about to join. config is that of Config.TLS.
func NewNewcomer(config func(host string) *tls.Config) *Newcomer {
	n := &Newcomer{token: make([]byte, minToken), dialer: dialer{tls: config, patience: defaultTiming.handshake}}
	rand.Read(n.token)
	return n
}

// UseRevocations has the effect of Config.Revocations. It is called before the first request.
func (n *Newcomer) UseRevocations(c revocable.Checker) { n.dialer.revocations = c }

// Register adds what members look for when they call a newcomer back.
func (n *Newcomer) Register(s *grpc.Server) {
	peerpb.RegisterPeerServer(s, &newcomerService{token: n.token, founds: n.Founds, takeover: n.Takeover, called: n.called})
}

// Introduce asks the member at a URL who belongs to its cluster.
func (n *Newcomer) Introduce(ctx context.Context, url string, ownURLs []string, replace bool) (*peerpb.IntroduceResponse, error) {
	q := &peerpb.IntroduceRequest{PeerUrls: ownURLs, Token: n.token, Replace: replace}
	return callURL(ctx, n.dialer, url, peerpb.PeerClient.Introduce, q)
}

// Join asks the member at a URL to take this one in.
func (n *Newcomer) Join(ctx context.Context, url string, q *peerpb.JoinRequest) error {
	ctx = metadata.AppendToOutgoingContext(ctx, keyRelease, buildinfo.Release)
	_, err := callURL(ctx, n.dialer, url, peerpb.PeerClient.Join, q)
	return err
}

// Found asks whoever is at a URL whether this process may found a cluster with it.
func (n *Newcomer) Found(ctx context.Context, url string, q *peerpb.FoundRequest) error {
	_, err := callURL(ctx, n.dialer, url, peerpb.PeerClient.Found, q)
	return err
}

// newcomerService is at the port for members as long as this process is none.
type newcomerService struct {
	peerpb.UnimplementedPeerServer
	token    []byte
	founds   uint64
	takeover func() []byte
	called   func(Caller)
}

const notYet = "the peer is starting, and is not a member yet"

var (
	errNewcomer = status.Error(codes.Unavailable, notYet)
	errAskOther = status.Error(codes.Aborted, notYet) // for another newcomer: what a member says counts more
)

func (s *newcomerService) Ping(context.Context, *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	return &peerpb.PingResponse{Newcomer: s.token}, nil
}

func (s *newcomerService) Messages(in grpc.ClientStreamingServer[peerpb.Message, peerpb.MessagesClosed]) error {
	md, _ := metadata.FromIncomingContext(in.Context())
	if h, err := parseHello(md); err == nil {
		s.called(*callerOf(h, md))
	}
	return errNewcomer
}

func (s *newcomerService) Introduce(context.Context, *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error) {
	return nil, errAskOther
}

func (s *newcomerService) Join(context.Context, *peerpb.JoinRequest) (*peerpb.JoinResponse, error) {
	return nil, errAskOther
}

// Found agrees: this process has no data either. It may be about to find a cluster, but then the caller has asked a member of that, too.
func (s *newcomerService) Found(_ context.Context, q *peerpb.FoundRequest) (*peerpb.FoundResponse, error) {
	if s.founds == 0 || s.founds != q.GetCluster() {
		return nil, status.Error(codes.Unavailable, "this peer is not bootstrapping the same cluster: set the same --initial-cluster, "+
			"--initial-cluster-state and --initial-cluster-token on all members")
	}
	return &peerpb.FoundResponse{}, nil
}

// method is a call of the peer service that has one answer.
type method[Q, A any] func(peerpb.PeerClient, context.Context, *Q, ...grpc.CallOption) (*A, error)

// call makes one call on a connection of its own. Should nobody listen there, refused is set.
func call[Q, A any](ctx context.Context, d dialer, a address, refused *atomic.Bool, m method[Q, A], q *Q) (*A, error) {
	conn, err := d.dial(a, refused)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return m(peerpb.NewPeerClient(conn), ctx, q)
}

func callURL[Q, A any](ctx context.Context, d dialer, url string, m method[Q, A], q *Q) (*A, error) {
	a, err := parseAddress(url)
	if err != nil {
		return nil, err
	}
	return call(ctx, d, a, new(atomic.Bool), m, q)
}
