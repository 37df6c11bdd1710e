package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/port"
)

// bidiPaths has the paths of the bidirectional streaming methods. All other methods take one request.
var bidiPaths = map[string]bool{"/v3/watch": true, "/v3/lease/keepalive": true}

// addBidiStreams replaces the generated routes of the bidirectional streaming methods. Those routes ignore a request that they cannot
// decode, so the client waits for a response that never comes. In a mux, the route that was added last takes precedence.
func (rt router) addBidiStreams(conn *grpc.ClientConn) error {
	return errors.Join(
		bidiRoute(rt, pb.Watch_Watch_FullMethodName, pb.NewWatchClient(conn).Watch, checkWatchRequest),
		bidiRoute(rt, pb.Lease_LeaseKeepAlive_FullMethodName, pb.NewLeaseClient(conn).LeaseKeepAlive,
			func(*pb.LeaseKeepAliveRequest) error { return nil }),
	)
}

// checkWatchRequest refuses an empty request, which would get no response. A request with only unknown fields is decoded as empty.
func checkWatchRequest(r *pb.WatchRequest) error {
	if r.GetRequestUnion() == nil {
		return status.Error(codes.InvalidArgument, "request has no create_request, cancel_request or progress_request")
	}
	return nil
}

// bidiRoute adds a bidirectional streaming method. It decodes the first request before the call begins, so that an error in that request
// gets an HTTP status as with every other method. An error in a later request cancels the call, and becomes the last message of the
// response. check validates each request, and gets nil if the body is empty.
func bidiRoute[T, Resp any, Req message[T]](
	rt router, method string,
	call func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[T, Resp], error), check func(Req) error,
) error {
	return rt.handle(method, func(ctx context.Context, in, out runtime.Marshaler, w http.ResponseWriter, r *http.Request) error {
		var bodyEnded atomic.Bool
		body := &notifyingBody{ReadCloser: r.Body, atEOF: func() { bodyEnded.Store(true) }}
		requests := requestReader[T, Req]{request: r, decoder: in.NewDecoder(body), check: check}
		first, err := requests.next()
		if first == nil && err == nil {
			err = check(nil)
		}
		if err != nil {
			return err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stream, err := call(ctx)
		if err != nil {
			return err
		}
		forwarded := make(chan struct{})
		go func() {
			defer close(forwarded)
			if err := requests.forward(first, stream); err != nil {
				cancel(err)
			}
		}()
		withCause := func(err error) error {
			if cause := context.Cause(ctx); err != nil && status.Code(cause) == codes.InvalidArgument {
				return cause
			}
			return err
		}
		header, err := stream.Header()
		if !bodyEnded.Load() && enableFullDuplex(w, r) {
			defer func() {
				cancel(nil)
				interruptRead(w, forwarded)
			}()
		}
		if err != nil {
			return withCause(err)
		}
		ctx = runtime.NewServerMetadataContext(ctx, runtime.ServerMetadata{HeaderMD: header})
		rt.forwardStream(ctx, out, w, r, func() (proto.Message, error) {
			resp, err := stream.Recv()
			return any(resp).(proto.Message), withCause(err)
		})
		return nil
	})
}

// enableFullDuplex keeps HTTP/1.1 from discarding the rest of the body when the response begins. The call may then end in the middle of
// the body, so the connection is not reused. It reports false for HTTP/2 and WebSockets, which are always full duplex.
func enableFullDuplex(w http.ResponseWriter, r *http.Request) bool {
	if r.ProtoMajor != 1 || http.NewResponseController(w).EnableFullDuplex() != nil {
		return false
	}
	w.Header().Set("Connection", "close")
	return true
}

// interruptRead makes reads of the body fail until done is closed. net/http then discards the rest of the body, which keeps a TCP reset
// from overtaking the response. That gets a deadline, because the client may never end its body.
func interruptRead(w http.ResponseWriter, done <-chan struct{}) {
	const linger = 100 * time.Millisecond
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection, whose reads fail too
	<-done
	_ = control.SetReadDeadline(time.Now().Add(linger))
}

// forwardStream writes the responses of a streaming call. If the member stops after the first of them, it aborts the HTTP response: clients
// reconnect after a broken connection, but may take a complete response for the regular end of their stream.
func (rt router) forwardStream(
	ctx context.Context, out runtime.Marshaler, w http.ResponseWriter, r *http.Request, receive func() (proto.Message, error),
) {
	begun := false
	runtime.ForwardResponseStream(ctx, rt.mux, out, w, r, func() (proto.Message, error) {
		resp, err := receive()
		if begun && errors.Is(err, rpc.ErrStopping) {
			panic(http.ErrAbortHandler)
		}
		begun = true
		return resp, err
	})
}

// requestStream is the sending half of a call.
type requestStream[T any] interface {
	Send(*T) error
	CloseSend() error
}

// requestReader reads the requests in a body.
type requestReader[T any, Req message[T]] struct {
	request *http.Request
	decoder runtime.Decoder
	check   func(Req) error
}

// next returns the next request, nil at the end of the body, or a status error for an invalid request.
func (q *requestReader[T, Req]) next() (*T, error) {
	req := new(T)
	err := q.decoder.Decode(Req(req))
	switch {
	case err == nil:
		return req, q.check(req)
	case errors.Is(err, io.EOF):
		return nil, nil
	}
	if g, rejected := guards.Of(err); rejected {
		port.ReportRequest(q.request, g, err.Error())
	}
	return nil, status.Error(codes.InvalidArgument, err.Error())
}

// forward sends req, unless it is nil, and all following requests. It stops at the first invalid request, and returns its error.
func (q *requestReader[T, Req]) forward(req *T, stream requestStream[T]) error {
	for req != nil {
		if stream.Send(req) != nil {
			return nil // Recv returns the reason
		}
		var err error
		if req, err = q.next(); err != nil {
			return err
		}
	}
	return stream.CloseSend()
}
