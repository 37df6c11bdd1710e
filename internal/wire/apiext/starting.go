package apiext

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// NotCaughtUp begins the error that Status lists from a member's start until it is ready.
const NotCaughtUp = "has not caught up since it started"

// IsCatchingUp reports whether the errors of a Status response include [NotCaughtUp].
func IsCatchingUp(errors []string) bool {
	return slices.ContainsFunc(errors, func(text string) bool { return strings.HasPrefix(text, NotCaughtUp) })
}

// Rebuilding begins the error that Status lists while a member that has lost its data has none to serve.
const Rebuilding = "is rebuilding its data"

// IsRebuilding reports whether the errors of a Status response include [Rebuilding].
func IsRebuilding(errors []string) bool {
	return slices.ContainsFunc(errors, func(text string) bool { return strings.HasPrefix(text, Rebuilding) })
}

// EarlyHandshakeSetting marks a connection whose HTTP/2 handshake a starting member completes at once. gRPC cannot send a private setting,
// so the mark is an unusual value of a standard one. To other servers it is a limit of 23 MiB on response headers.
var EarlyHandshakeSetting = http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: 0x01716b76}

// WithEarlyHandshake makes a connection send [EarlyHandshakeSetting].
func WithEarlyHandshake() grpc.DialOption {
	return grpc.WithMaxHeaderListSize(EarlyHandshakeSetting.Val)
}

// WithInspection returns a context for an operator's calls, which do not wait until a member is ready after its start. A serializable read
// then returns the old data, with a warning.
func WithInspection(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, inspectionKey, "true")
}

// Inspects reports whether an incoming call was made with [WithInspection].
func Inspects(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, inspectionKey)) > 0
}

// InspectionOptions returns the options of a connection that reaches a starting member, and makes every call [WithInspection].
func InspectionOptions() []grpc.DialOption {
	unary := func(
		ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		return invoke(WithInspection(ctx), method, request, response, conn, options...)
	}
	stream := func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		return open(WithInspection(ctx), desc, conn, method, options...)
	}
	return []grpc.DialOption{WithEarlyHandshake(), grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}
