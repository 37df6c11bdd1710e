// Package diagrpc is the gRPC service behind `quorumctl usage` and `quorumctl doctor`. Each request and response is the JSON of a type of
// this package, wrapped in a google.protobuf.BytesValue. quorumctl prints the same JSON. A client may be older or newer than the member,
// so fields can be added but never renamed or retyped.
package diagrpc

import (
	"context"
	"encoding/json"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const service = "quorumkv.v1.Diagnostics"

// The full names of the methods.
const (
	UsageMethod    = "/" + service + "/Usage"
	DiagnoseMethod = "/" + service + "/Diagnose"
)

// Server implements the service.
type Server interface {
	Usage(context.Context, *UsageRequest) (*UsageResponse, error)
	Diagnose(context.Context, *DiagnoseRequest) (*Report, error)
}

// Register adds the service to a gRPC server.
func Register(to grpc.ServiceRegistrar, s Server) { to.RegisterService(ServiceDesc(), s) }

// ServiceDesc describes the service. Interceptors see the decoded request.
func ServiceDesc() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: service,
		HandlerType: (*Server)(nil),
		Methods:     []grpc.MethodDesc{method("Usage", Server.Usage), method("Diagnose", Server.Diagnose)},
	}
}

func method[Q, R any](name string, serve func(Server, context.Context, *Q) (*R, error)) grpc.MethodDesc {
	handle := func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		var wrapped wrapperspb.BytesValue
		if err := decode(&wrapped); err != nil {
			return nil, err
		}
		request := new(Q)
		if err := json.Unmarshal(wrapped.Value, request); err != nil && len(wrapped.Value) > 0 {
			return nil, status.Errorf(codes.InvalidArgument, "invalid %s request: %v", name, err)
		}
		handler := func(ctx context.Context, _ any) (any, error) {
			response, err := serve(server.(Server), ctx, request)
			if err != nil {
				return nil, err
			}
			data, err := json.Marshal(response)
			return wrapperspb.Bytes(data), err
		}
		if intercept == nil {
			return handler(ctx, request)
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{Server: server, FullMethod: "/" + service + "/" + name}, handler)
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

// maxResponseBytes is above the largest response, which can exceed gRPC's default limit.
const maxResponseBytes = 64 << 20

func invoke[R any](ctx context.Context, conn grpc.ClientConnInterface, method string, request any, options []grpc.CallOption) (*R, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	var wrapped wrapperspb.BytesValue
	if err := conn.Invoke(ctx, method, wrapperspb.Bytes(data), &wrapped, append(options, grpc.MaxCallRecvMsgSize(maxResponseBytes))...); err != nil {
		return nil, err
	}
	response := new(R)
	if err := json.Unmarshal(wrapped.Value, response); err != nil {
		return nil, fmt.Errorf("invalid response to %s: %w", method, err)
	}
	return response, nil
}
