package transport

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// ErrSuperseded is how a recovered cluster refuses the members of the cluster that it has replaced. They must stop, or enough of them could
// serve as a second cluster.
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

// Probe finds out what listens at a peer URL. It fails unless that is etcd, a member, or a process that takes over from etcd.
func (n *Newcomer) Probe(ctx context.Context, url string) (Occupant, error) {
	// Both calls share the caller's timeout, and a distant member must not be taken for a dead one.
	var account *peerpb.Account // nil after an error
	var telling sync.WaitGroup
	telling.Go(func() { account, _ = callURL(ctx, n.dialer, url, peerpb.PeerClient.Tell, &peerpb.TellRequest{}) })
	response, err := callURL(ctx, n.dialer, url, peerpb.PeerClient.Takeover, &peerpb.TakeoverRequest{})
	telling.Wait()
	if document := response.GetStatus(); len(document) > 0 {
		return Occupant{Takeover: document, Account: account}, nil
	}
	if account != nil {
		return Occupant{Member: account.GetMember(), Account: account}, nil
	}
	if err == nil {
		return Occupant{}, errors.New(notYet)
	}
	if n.dialer.isEtcd(ctx, url) {
		return Occupant{Etcd: true}, nil
	}
	return Occupant{}, errors.New(status.Convert(err).Message())
}

// isEtcd asks for /version, which etcd serves on its peer port.
func (d dialer) isEtcd(ctx context.Context, url string) bool {
	a, err := parseAddress(url)
	if err != nil || a.secure && d.tls == nil {
		return false
	}
	connections := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: d.patience}).DialContext(ctx, a.network, a.endpoint)
		},
	}
	target := "http://"
	if a.secure {
		target, connections.TLSClientConfig = "https://", d.tls(a.host()).Clone()
		connections.TLSClientConfig.NextProtos = []string{"http/1.1"}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target+net.JoinHostPort(a.host(), "0")+"/version", nil)
	if err != nil {
		return false
	}
	response, err := connections.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var version struct {
		Server string `json:"etcdserver"`
	}
	return json.NewDecoder(io.LimitReader(response.Body, 4096)).Decode(&version) == nil && version.Server != ""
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
