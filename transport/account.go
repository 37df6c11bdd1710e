package transport

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var (
	errNotConnected = status.Error(codes.Unavailable, "not connected to that member")
	errNoAccount    = status.Error(codes.Unimplemented, "this member does not report its status")
	errOtherProcess = errors.New("another process responds at the peer URL of that member")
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

// Redial tests whether this member could reconnect to a peer. Open connections outlive changes of firewalls, DNS and certificates, so it
// sends a ping on a new connection, which it then closes.
func (t *Transport) Redial(id uint64) error {
	p := (*t.peers.Load())[id]
	if p == nil {
		return errNotConnected
	}
	ctx, cancel := withPauseSafeTimeout(p.ctx, t.timing.handshake)
	defer cancel()
	if err := t.awaitFaults(ctx, id, fault.Out); err != nil {
		return err
	}
	resp, err := call(ctx, t.dialer(), p.addressOf(control), new(atomic.Bool), peerpb.PeerClient.Ping, &peerpb.PingRequest{})
	switch {
	case isPortFull(err): // the peer has responded, and a reconnection would first free this member's own connections
		return nil
	case err == nil && resp.GetMember() != id:
		return errOtherProcess
	}
	return err
}

// isPortFull recognizes the response of a peer port at its connection limit. Released builds send no code of its own for that.
func isPortFull(err error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), "too many connections")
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
