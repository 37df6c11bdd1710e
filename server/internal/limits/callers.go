package limits

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/port"
)

// Callers links the server side of an in-process call to the context of its caller. A response's reservation lasts as long as that
// context: for an HTTP request, until the JSON has been written. The client interceptors register the context under an ID, and send the
// ID as metadata. The zero value is ready for use.
type Callers struct {
	last atomic.Uint64
	open sync.Map // context.Context by ID
}

// callerKey is the metadata key of the ID.
const callerKey = "quorumkv-caller"

// InterceptUnary is the unary client interceptor of the in-process connection.
func (c *Callers) InterceptUnary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	id := strconv.FormatUint(c.last.Add(1), 36)
	c.open.Store(id, ctx)
	defer c.open.Delete(id)
	return invoke(metadata.AppendToOutgoingContext(ctx, callerKey, id), method, req, reply, conn, options...)
}

// InProcess reports whether the call of ctx has a registered in-process caller.
func (c *Callers) InProcess(ctx context.Context) bool { return c.of(ctx) != nil }

// of returns the context of the in-process caller behind the call of ctx, or nil if the call has no such caller.
func (c *Callers) of(ctx context.Context) context.Context {
	ids := metadata.ValueFromIncomingContext(ctx, callerKey)
	if len(ids) == 0 || port.VisitorOf(ctx) != nil {
		return nil
	}
	caller, _ := c.open.Load(ids[len(ids)-1]) // earlier values come from the HTTP client, and are not trusted
	callerCtx, _ := caller.(context.Context)
	return callerCtx
}

// Connection returns the client connection that a call came from, directly or through the in-process connection. It is nil for the
// member's own calls, and for streams through the gateway other than watches.
func (c *Callers) Connection(ctx context.Context) *port.Visitor {
	if v := port.VisitorOf(ctx); v != nil {
		return v
	}
	if caller := c.of(ctx); caller != nil {
		return port.VisitorOf(caller)
	}
	return nil
}
