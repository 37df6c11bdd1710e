package script

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// Clients are the clients of a system, by number. Each one shows the token that its last login got. An *pb.AuthenticateResponse as a request
// is sent nowhere: the client takes its token for one that it got.
type Clients struct {
	mu     sync.Mutex
	tokens map[int]string
}

// Send sends a request of one of the clients.
func (c *Clients) Send(ctx context.Context, to Node, client int, request any) (Response, error) {
	if told, ok := request.(*pb.AuthenticateResponse); ok {
		c.take(client, told.Token)
		return &pb.AuthenticateResponse{Header: &pb.ResponseHeader{}}, nil
	}
	c.mu.Lock()
	token := c.tokens[client]
	c.mu.Unlock()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	response, err := to.Send(ctx, request)
	if login, ok := response.(*pb.AuthenticateResponse); ok && err == nil {
		c.take(client, login.Token)
	}
	return response, err
}

func (c *Clients) take(client int, token string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tokens == nil {
		c.tokens = map[int]string{}
	}
	c.tokens[client] = token
}

// Forget takes all tokens away.
func (c *Clients) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tokens = nil
}
