package server

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// reportRejection reports the error of a call or of one of its watchers, if a guard has caused it. err may be nil.
func (a *api) reportRejection(ctx context.Context, err error) {
	if g, ok := guards.Of(err); ok {
		method, _ := grpc.Method(ctx)
		a.guards.Report(guards.Event{
			Guard: g, Reason: status.Convert(err).Message(), Client: authz.Address(ctx), User: authz.LogName(ctx), Method: method,
		})
	}
}

// sizeReporter registers services whose handlers report the messages that exceed [grpc.MaxRecvMsgSize]. gRPC rejects the request of a unary
// call before any interceptor runs.
type sizeReporter struct {
	api    *api
	server *grpc.Server
}

func (r sizeReporter) RegisterService(service *grpc.ServiceDesc, implementation any) {
	d := *service
	d.Methods, d.Streams = slices.Clone(d.Methods), slices.Clone(d.Streams)
	for i, m := range d.Methods {
		d.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor) (any, error) {
			resp, err := m.Handler(srv, ctx, decode, next)
			r.check(ctx, err)
			return resp, err
		}
	}
	for i, s := range d.Streams {
		d.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error { return s.Handler(srv, sizeReportingStream{stream, r}) }
	}
	r.server.RegisterService(&d, implementation)
}

// sizeReportingStream checks each receive, because gRPC cancels the stream at once, and the handler may return that error instead.
type sizeReportingStream struct {
	grpc.ServerStream
	reporter sizeReporter
}

func (s sizeReportingStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	s.reporter.check(s.Context(), err)
	return err
}

func (r sizeReporter) check(ctx context.Context, err error) {
	if err == nil {
		return
	}
	if s := status.Convert(err); s.Code() == codes.ResourceExhausted && strings.HasPrefix(s.Message(), "grpc: ") {
		r.api.reportRejection(ctx, guards.RequestSize.Reject(err))
	}
}
