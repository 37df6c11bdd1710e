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

// AskAccount has a peer say how it is, and what else q asks for. It uses the connection of the control stream, and fails at once where there is none.
func (t *Transport) AskAccount(ctx context.Context, id uint64, q *peerpb.TellRequest) (*peerpb.Account, error) {
	p, known := (*t.peers.Load())[id]
	if !known {
		return nil, errNotConnected
	}
	conn := p.conn.Load()
	if conn == nil {
		return nil, errNotConnected
	}
	if err := t.awaitFaults(ctx, id, fault.Out); err != nil {
		return nil, err
	}
	return peerpb.NewPeerClient(conn).Tell(ctx, &peerpb.TellRequest{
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
