package transport

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// ErrSuperseded is matched by the error with which a recovered cluster refuses the members of the cluster that it has replaced. They must
// stop, or enough of them could serve as a second cluster. Its own text is part of the exported API, and is never shown.
const ErrSuperseded = peerpb.Refusal("that member was started with --force-new-cluster, and its new cluster replaces this one. To join it, " +
	"delete this data directory and start with --join")

// superseded is ErrSuperseded with the message for operators.
type superseded struct{}

func (superseded) Unwrap() error { return ErrSuperseded }

func (superseded) Error() string {
	return "that member's cluster has replaced this one, through --force-new-cluster or `quorumctl recover`. This data directory may have " +
		"writes that the new cluster lacks. To join the new cluster, move the directory aside and start with --join"
}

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
	if n.isEtcd(ctx, url) {
		return Occupant{Etcd: true}, nil
	}
	return Occupant{}, errors.New(status.Convert(err).Message())
}

// isEtcd asks for /version, which etcd serves on its peer port.
func (n *Newcomer) isEtcd(ctx context.Context, url string) bool {
	body, err := n.AskEtcd(ctx, url, "/version", nil)
	var version struct {
		Server string `json:"etcdserver"`
	}
	return err == nil && json.Unmarshal(body, &version) == nil && version.Server != ""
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
