// Package compressionrpc is the gRPC service behind `quorumctl compression`. It has no messages of its own, so nothing is generated:
//
//	service Compression {
//	  rpc Status(google.protobuf.Empty) returns (google.protobuf.BoolValue);
//	  rpc Enable(google.protobuf.Empty) returns (google.protobuf.Empty);
//	}
package compressionrpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const service = "quorumkv.v1.Compression"

// The full names of the methods.
const (
	StatusMethod = "/" + service + "/Status"
	EnableMethod = "/" + service + "/Enable"
)

// Status reports whether compression is enabled in the cluster.
func Status(ctx context.Context, conn grpc.ClientConnInterface, options ...grpc.CallOption) (enabled bool, err error) {
	var response wrapperspb.BoolValue
	err = conn.Invoke(ctx, StatusMethod, &emptypb.Empty{}, &response, options...)
	return response.GetValue(), err
}

// Enable enables compression in the cluster. It succeeds if compression is enabled already.
func Enable(ctx context.Context, conn grpc.ClientConnInterface, options ...grpc.CallOption) error {
	return conn.Invoke(ctx, EnableMethod, &emptypb.Empty{}, &emptypb.Empty{}, options...)
}

// Server implements the service.
type Server interface {
	Status(context.Context) (enabled bool, err error)
	Enable(context.Context) error
}

// Register adds the service to a gRPC server.
func Register(to grpc.ServiceRegistrar, s Server) { to.RegisterService(ServiceDesc(s), s) }

// ServiceDesc describes the service, with handlers that call s.
func ServiceDesc(s Server) *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: service,
		HandlerType: (*Server)(nil),
		Methods: []grpc.MethodDesc{
			method("Status", func(ctx context.Context, _ any) (any, error) {
				enabled, err := s.Status(ctx)
				return wrapperspb.Bool(enabled), err
			}),
			method("Enable", func(ctx context.Context, _ any) (any, error) { return &emptypb.Empty{}, s.Enable(ctx) }),
		},
	}
}

func method(name string, handler grpc.UnaryHandler) grpc.MethodDesc {
	return grpc.MethodDesc{
		MethodName: name,
		Handler: func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			request := &emptypb.Empty{}
			if err := decode(request); err != nil {
				return nil, err
			}
			if intercept == nil {
				return handler(ctx, request)
			}
			return intercept(ctx, request, &grpc.UnaryServerInfo{Server: server, FullMethod: "/" + service + "/" + name}, handler)
		},
	}
}
