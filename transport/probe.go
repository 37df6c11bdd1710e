package transport

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// ErrSuperseded is the error with which a recovered cluster refuses the members of the cluster that it has replaced. They must
// stop, or enough of them could serve as a second cluster.
const ErrSuperseded = peerpb.Refusal("that member's cluster has replaced this one, through --force-new-cluster or `quorumctl recover`. " +
	"This data directory may have writes that the new cluster lacks. To join the new cluster, move the directory aside and start with --join")

// Occupant describes the process at a peer URL.
type Occupant struct {
	// Takeover is its takeover document, if it has one.
	Takeover []byte
	// Member is its ID, if it is a running member without such a document.
	Member uint64
	// Etcd is set if it is etcd.
	Etcd bool
	// Account is its status, if it is a running member.
	Account *peerpb.Account
}

// ErrUnidentified is matched by the error of [Newcomer.Probe] if a process responds but cannot be queried, usually because TLS fails.
// That process may be a working member.
var ErrUnidentified = errors.New("running, but cannot be queried")

// ErrSilent is the error of [Newcomer.Probe] if a connection stays open without a response. The process may only be slow.
var ErrSilent = errors.New("it accepts connections, but the request timed out")

// errNotMember is the result of probing a process that waits to join or bootstrap a cluster.
var errNotMember = errors.New(notYet)

// Probe finds out what listens at a peer URL. It fails unless that is etcd, a member, or a process that takes over from etcd.
//
// An accepted connection alone does not cause [ErrUnidentified], because a proxy also accepts connections for a dead member.
func (n *Newcomer) Probe(ctx context.Context, url string) (Occupant, error) {
	a, err := parseAddress(url)
	if err != nil {
		return Occupant{}, err
	}
	found, err := n.dialer.probe(ctx, a)
	if err == nil || errors.Is(err, ErrUnidentified) || errors.Is(err, errNotMember) {
		return found, err
	}
	// A port may close a connection with the wrong scheme without a response. The other scheme only shows that a process is running.
	a.secure = !a.secure
	switch _, other := n.dialer.probe(ctx, a); {
	case other != nil && !errors.Is(other, ErrUnidentified):
		return Occupant{}, err
	case a.secure:
		return Occupant{}, fmt.Errorf("%w: it uses TLS, and its URL does not", ErrUnidentified)
	}
	return Occupant{}, fmt.Errorf("%w: its URL requires TLS, which it does not use", ErrUnidentified)
}

// probe is Probe for one scheme.
func (d dialer) probe(ctx context.Context, a address) (Occupant, error) {
	var accepted, sawTLS, refused atomic.Bool
	d.wrap = func(c net.Conn) net.Conn {
		accepted.Store(true)
		return &tlsDetector{Conn: c, seen: &sawTLS}
	}
	if deadline, ok := ctx.Deadline(); ok {
		d.patience = max(d.patience, time.Until(deadline))
	}
	if d.tls == nil {
		d.tls = rejectEveryServer
	}
	// Both calls share the caller's timeout, and a distant member must not be taken for a dead one.
	var account *peerpb.Account
	var tellErr error
	var telling sync.WaitGroup
	telling.Go(func() {
		account, tellErr = call(ctx, d, a, new(atomic.Bool), peerpb.PeerClient.Tell, &peerpb.TellRequest{})
	})
	response, err := call(ctx, d, a, &refused, peerpb.PeerClient.Takeover, &peerpb.TakeoverRequest{})
	telling.Wait()
	switch document := response.GetStatus(); {
	case len(document) > 0:
		return Occupant{Takeover: document, Account: account}, nil
	case account != nil:
		return Occupant{Member: account.GetMember(), Account: account}, nil
	case err == nil && status.Code(tellErr) == codes.Unimplemented:
		return Occupant{}, errNotMember
	case err == nil:
		return Occupant{}, fmt.Errorf("%w: %s", ErrUnidentified, status.Convert(tellErr).Message())
	case refused.Load(): // a process that starts during the probe has not failed TLS
		return Occupant{}, errors.New(status.Convert(err).Message())
	}
	body, httpErr := d.get(ctx, a, "/version", nil) // etcd serves this on its peer port
	var version struct {
		Server string `json:"etcdserver"`
	}
	switch reason := status.Convert(err).Message(); {
	case httpErr == nil && json.Unmarshal(body, &version) == nil && version.Server != "":
		return Occupant{Etcd: true}, nil
	case sawTLS.Load() && httpErr != nil && strings.HasPrefix(reason, "connection error"): // httpErr has the cause without gRPC's quoting
		return Occupant{}, fmt.Errorf("%w: the TLS connection failed: %v", ErrUnidentified, httpErr)
	case sawTLS.Load(),
		status.Code(err) == codes.Unimplemented, // a running member that is too old for these calls
		isPortFull(err):
		return Occupant{}, fmt.Errorf("%w: %s", ErrUnidentified, reason)
	case accepted.Load() && errors.Is(httpErr, context.DeadlineExceeded):
		return Occupant{}, ErrSilent
	default:
		return Occupant{}, errors.New(reason)
	}
}

// rejectEveryServer lets a member without peer TLS begin a handshake, to find out whether the peer is running.
func rejectEveryServer(host string) *tls.Config {
	return &tls.Config{ServerName: host, InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
		return errors.New("this member has no peer certificate")
	}}
}

// tlsDetector sets seen if the first byte from the server begins a TLS record. gRPC reports a failed handshake only as text.
type tlsDetector struct {
	net.Conn
	seen    *atomic.Bool
	started bool
}

func (c *tlsDetector) Read(b []byte) (int, error) {
	const alert, handshake = 21, 22
	n, err := c.Conn.Read(b)
	if n > 0 && !c.started {
		c.started = true
		if b[0] == alert || b[0] == handshake {
			c.seen.Store(true)
		}
	}
	return n, err
}

// Takeover returns the offer of a process that waits for the other voters.
func (s *newcomerService) Takeover(context.Context, *peerpb.TakeoverRequest) (*peerpb.TakeoverResponse, error) {
	if s.takeover == nil {
		return &peerpb.TakeoverResponse{}, nil
	}
	return &peerpb.TakeoverResponse{Status: s.takeover()}, nil
}

// Takeover returns the decision that created this member's cluster.
func (s *service) Takeover(context.Context, *peerpb.TakeoverRequest) (*peerpb.TakeoverResponse, error) {
	return &peerpb.TakeoverResponse{Status: s.t.cfg.Takeover}, nil
}
