package transport

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var (
	errNotConnected = status.Error(codes.Unavailable, "not connected to that member")
	errNoAccount    = status.Error(codes.Unimplemented, "this member does not report its status")
)

// pingPadding exceeds the size of a jumbo frame.
const pingPadding = 9 << 10

// client returns a client on the connection of a stream, and fails at once if that stream is down.
func (t *Transport) client(ctx context.Context, id uint64, c class) (peerpb.PeerClient, error) {
	p, known := (*t.peers.Load())[id]
	if !known {
		return nil, errNotConnected
	}
	conn := p.conns[c].Load()
	if conn == nil {
		return nil, errNotConnected
	}
	return peerpb.NewPeerClient(conn), t.awaitFaults(ctx, id, fault.Out)
}

// PingPadded tests whether full-size packets reach a peer. A lost packet blocks its connection, so it uses the connection for snapshots.
func (t *Transport) PingPadded(id uint64) error {
	ctx, cancel := context.WithTimeout(context.Background(), t.timing.pingTimeout)
	defer cancel()
	client, err := t.client(ctx, id, snapshot)
	if err == nil {
		_, err = client.Ping(ctx, &peerpb.PingRequest{Padding: make([]byte, pingPadding)})
	}
	return err
}

// AskAccount requests the status of a peer. It uses the connection of the control stream, and fails at once if that stream is down.
func (t *Transport) AskAccount(ctx context.Context, id uint64, q *peerpb.TellRequest) (*peerpb.Account, error) {
	client, err := t.client(ctx, id, control)
	if err != nil {
		return nil, err
	}
	return client.Tell(ctx, &peerpb.TellRequest{
		From: t.cfg.MemberID, Past: q.GetPast(), Busiest: q.GetBusiest(), Leases: q.GetLeases(),
	})
}

// Tell answers another member. Like a ping, it proves nothing about who asks.
func (s *service) Tell(ctx context.Context, q *peerpb.TellRequest) (*peerpb.Account, error) {
	if s.t.cfg.Account == nil {
		return nil, errNoAccount
	}
	if err := s.t.awaitFaults(ctx, q.GetFrom(), fault.In); err != nil {
		return nil, err
	}
	account := s.t.cfg.Account(q)
	account.Cluster, account.Supersedes = s.t.cfg.ClusterID, s.t.cfg.Supersedes
	return account, nil
}
