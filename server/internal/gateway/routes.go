package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

// router adds hand-written routes to a mux. They follow the form of the generated routes.
type router struct {
	mux   *runtime.ServeMux
	paths func(method string) []string
}

// addLocksAndElections adds the lock and election services, whose generated routes etcd keeps inside its server module.
func (rt router) addLocksAndElections(conn *grpc.ClientConn) error {
	lock, election := v3lockpb.NewLockClient(conn), v3electionpb.NewElectionClient(conn)
	return errors.Join(
		unaryRoute(rt, v3lockpb.Lock_Lock_FullMethodName, lock.Lock),
		unaryRoute(rt, v3lockpb.Lock_Unlock_FullMethodName, lock.Unlock),
		unaryRoute(rt, v3electionpb.Election_Campaign_FullMethodName, election.Campaign),
		unaryRoute(rt, v3electionpb.Election_Proclaim_FullMethodName, election.Proclaim),
		unaryRoute(rt, v3electionpb.Election_Leader_FullMethodName, election.Leader),
		streamRoute(rt, v3electionpb.Election_Observe_FullMethodName, election.Observe),
		unaryRoute(rt, v3electionpb.Election_Resign_FullMethodName, election.Resign),
	)
}

// message is a pointer to a generated protobuf type.
type message[T any] interface {
	*T
	proto.Message
}

// unaryRoute adds a unary method.
func unaryRoute[T any, Req message[T], Resp proto.Message](
	rt router, method string, call func(context.Context, Req, ...grpc.CallOption) (Resp, error),
) error {
	return route(rt, method, func(ctx context.Context, out runtime.Marshaler, w http.ResponseWriter, r *http.Request, req Req) error {
		var md runtime.ServerMetadata
		resp, err := call(ctx, req, grpc.Header(&md.HeaderMD), grpc.Trailer(&md.TrailerMD))
		if err != nil {
			return err
		}
		runtime.ForwardResponseMessage(runtime.NewServerMetadataContext(ctx, md), rt.mux, out, w, r, resp)
		return nil
	})
}

// streamRoute adds a method that takes one request and streams its responses.
func streamRoute[T any, Req message[T], Resp any](
	rt router, method string,
	call func(context.Context, Req, ...grpc.CallOption) (grpc.ServerStreamingClient[Resp], error),
) error {
	return route(rt, method, func(ctx context.Context, out runtime.Marshaler, w http.ResponseWriter, r *http.Request, req Req) error {
		stream, err := call(ctx, req)
		if err != nil {
			return err
		}
		header, err := stream.Header()
		if err != nil {
			return err
		}
		ctx = runtime.NewServerMetadataContext(ctx, runtime.ServerMetadata{HeaderMD: header})
		rt.forwardStream(ctx, out, w, r, func() (proto.Message, error) {
			resp, err := stream.Recv()
			return any(resp).(proto.Message), err
		})
		return nil
	})
}

// route adds a method that takes one request, which it decodes and passes to serve.
func route[T any, Req message[T]](
	rt router, method string,
	serve func(context.Context, runtime.Marshaler, http.ResponseWriter, *http.Request, Req) error,
) error {
	return rt.handle(method, func(ctx context.Context, in, out runtime.Marshaler, w http.ResponseWriter, r *http.Request) error {
		req := Req(new(T))
		if err := in.NewDecoder(r.Body).Decode(req); err != nil && !errors.Is(err, io.EOF) {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		_, _ = io.Copy(io.Discard, r.Body) // as the generated routes do: data after the message is ignored
		return serve(ctx, out, w, r, req)
	})
}

// handle registers serve for all paths of a method. serve gets a context with the call's outgoing metadata. If it returns an error, that
// error becomes the response.
func (rt router) handle(
	method string,
	serve func(ctx context.Context, in, out runtime.Marshaler, w http.ResponseWriter, r *http.Request) error,
) error {
	h := func(w http.ResponseWriter, r *http.Request, _ map[string]string) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		in, out := runtime.MarshalerForRequest(rt.mux, r)
		ctx, err := runtime.AnnotateContext(ctx, rt.mux, r, method)
		if err != nil {
			runtime.HTTPError(r.Context(), rt.mux, out, w, r, err)
			return
		}
		if err := serve(ctx, in, out, w, r); err != nil {
			runtime.HTTPError(ctx, rt.mux, out, w, r, err)
		}
	}
	for _, path := range rt.paths(method) {
		if err := rt.mux.HandlePath(http.MethodPost, path, h); err != nil {
			return err
		}
	}
	return nil
}
