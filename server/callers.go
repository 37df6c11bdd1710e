package server

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/port"
)

// callers knows the contexts of the unary calls that the member makes to itself, so that room for a large answer is held until its
// caller is done with it: for a request through HTTP that is when the JSON made of the answer has been written.
type callers struct {
	last atomic.Uint64
	open sync.Map // of context.Context, by what callerKey has
}

const callerKey = "quorumkv-caller"

// introduce stands before each call.
func (c *callers) introduce(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	id := strconv.FormatUint(c.last.Add(1), 36)
	c.open.Store(id, ctx)
	defer c.open.Delete(id)
	return invoke(metadata.AppendToOutgoingContext(ctx, callerKey, id), method, req, reply, conn, options...)
}

// of returns the context of who makes the call that ctx is of, or nil if that is not the member itself.
func (c *callers) of(ctx context.Context) context.Context {
	ids := metadata.ValueFromIncomingContext(ctx, callerKey)
	if len(ids) == 0 || port.VisitorOf(ctx) != nil {
		return nil
	}
	caller, _ := c.open.Load(ids[len(ids)-1]) // those before it are the client's, who may send any
	of, _ := caller.(context.Context)
	return of
}

// connection returns the client connection that a call came from, directly or through the member's own connection. It is nil for the
// member's own calls and for streams through the gateway.
func (c *callers) connection(ctx context.Context) *port.Visitor {
	if v := port.VisitorOf(ctx); v != nil {
		return v
	}
	if caller := c.of(ctx); caller != nil {
		return port.VisitorOf(caller)
	}
	return nil
}
