package limits

import (
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// The JSON gateway relays a watch through the in-process gRPC connection, and holds several copies of a response until its
// HTTP client has read it. To keep those copies within the memory budget, a relayed stream runs in lockstep: a send returns only
// when the relay asks for the next response, and the reservation lasts until then.

type relayKey struct{}

// InterceptStream is the stream client interceptor of the in-process connection. It makes each watch a relayed stream.
func (c *Callers) InterceptStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	if method != pb.Watch_Watch_FullMethodName {
		return open(ctx, desc, conn, method, options...)
	}
	id, consumed := strconv.FormatUint(c.last.Add(1), 36), make(chan struct{}, 1)
	c.open.Store(id, context.WithValue(ctx, relayKey{}, consumed))
	stream, err := open(metadata.AppendToOutgoingContext(ctx, callerKey, id), desc, conn, method, options...)
	if err != nil {
		c.open.Delete(id)
		return nil, err
	}
	context.AfterFunc(stream.Context(), func() { c.open.Delete(id) })
	return &relayClient{ClientStream: stream, consumed: consumed}, nil
}

// relayClient is the relay's end of a stream.
type relayClient struct {
	grpc.ClientStream
	consumed chan<- struct{}
	pending  bool // the relay has received a response, and has not asked for the next one
}

func (r *relayClient) RecvMsg(m any) error {
	if r.pending {
		select {
		case r.consumed <- struct{}{}:
		default: // the relay was canceled before the server looked it up, so the server does not run in lockstep
		}
	}
	err := r.ClientStream.RecvMsg(m)
	r.pending = err == nil
	return err
}

// RelayOf returns the context of the relay behind a call, or nil if the client is connected directly.
func (c *Callers) RelayOf(ctx context.Context) context.Context {
	if caller := c.of(ctx); caller != nil && caller.Value(relayKey{}) != nil {
		return caller
	}
	return nil
}

// Lockstep returns a function that sends a response and waits until the relay has consumed it. relay comes from [Callers.RelayOf].
func Lockstep(stream grpc.ServerStream, relay context.Context) func(any) error {
	consumed := relay.Value(relayKey{}).(chan struct{})
	return func(m any) error {
		if err := stream.SendMsg(m); err != nil {
			return err
		}
		select {
		case <-consumed:
			return nil
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}
