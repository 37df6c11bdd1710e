package transport

import (
	"bytes"
	"context"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Identify finds out what listens at a peer URL: this process itself, or a running member. It returns 0 and false for anything else.
func (n *Newcomer) Identify(ctx context.Context, url string) (member uint64, self bool) {
	pong, err := callURL(ctx, n.dialer, url, peerpb.PeerClient.Ping, &peerpb.PingRequest{})
	if err != nil || len(pong.GetNewcomer()) > 0 {
		return 0, bytes.Equal(pong.GetNewcomer(), n.token)
	}
	account, _ := callURL(ctx, n.dialer, url, peerpb.PeerClient.Tell, &peerpb.TellRequest{}) // nil after an error
	return account.GetMember(), false
}
