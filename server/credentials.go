package server

import (
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/port"
)

// credentials are what a client shows with a call. Whether they are worth anything, the users of a view say.
type credentials struct {
	token string // that it got for its name and password
	name  string // the common name of its certificate, with --client-cert-auth only
}

func (c credentials) any() bool { return c.token != "" || c.name != "" }

// The member's calls to itself carry the credentials of whoever caused them, below these keys.
const (
	causeToken      = "quorumkv-cause-token"
	causeName       = "quorumkv-cause-name"
	causeAddress    = "quorumkv-cause-address"
	causeCommonName = "quorumkv-cause-common-name"
)

// credentialsOf returns what the caller of ctx has shown, be it a client or, in a call of the member to itself, whoever caused it.
func credentialsOf(ctx context.Context) credentials {
	v := port.VisitorOf(ctx)
	if v == nil {
		return credentials{token: lastOf(ctx, causeToken), name: lastOf(ctx, causeName)}
	}
	c := credentials{token: tokenOf(ctx)}
	if name, login := v.CommonName(); login {
		c.name = name
	}
	return c
}

// commonNameOf returns the common name of the caller's certificate, even if it is not a login. It is for the audit log only.
func commonNameOf(ctx context.Context) string {
	v := port.VisitorOf(ctx)
	if v == nil {
		return lastOf(ctx, causeCommonName)
	}
	name, _ := v.CommonName()
	return name
}

// tokenOf returns the token of a call through gRPC, or of a request through HTTP, which the gateway is about to make a call of.
func tokenOf(ctx context.Context) string {
	for _, key := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if v := metadata.ValueFromIncomingContext(ctx, key); len(v) > 0 {
			return withoutBearer(v[0])
		}
	}
	if md, ok := metadata.FromOutgoingContext(ctx); ok {
		if v := md.Get(rpctypes.TokenFieldNameSwagger); len(v) > 0 {
			return withoutBearer(v[0])
		}
	}
	return ""
}

func withoutBearer(token string) string {
	return strings.TrimSpace(strings.TrimPrefix(token, "Bearer "))
}

// lastOf returns the last value of a key: those before it are a client's, who may send any through the gateway.
func lastOf(ctx context.Context, key string) string {
	if v := metadata.ValueFromIncomingContext(ctx, key); len(v) > 0 {
		return v[len(v)-1]
	}
	return ""
}

// withCause adds to a call of the member to itself what its cause has shown. It is there also if that is nothing, so that what a client may
// have sent below these keys never counts.
func withCause(ctx context.Context) context.Context {
	c := credentialsOf(ctx)
	return metadata.AppendToOutgoingContext(ctx,
		causeToken, c.token, causeName, c.name, causeAddress, causeOf(ctx), causeCommonName, commonNameOf(ctx), causeProof, encodeProof(ctx))
}

func causeUnary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return invoke(withCause(ctx), method, req, reply, conn, options...)
}

func causeStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return open(withCause(ctx), desc, conn, method, options...)
}
