package authz

import (
	"context"
	"encoding/binary"
	"net/http"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/token"
)

// credentials are what a client presents with a call. They are not verified yet.
type credentials struct {
	token string // from a login
	name  string // the common name of its certificate, with --client-cert-auth only
}

func (c credentials) any() bool { return c.token != "" || c.name != "" }

// An in-process call carries the credentials of its original caller under these metadata keys.
const (
	causeToken      = "quorumkv-cause-token"
	CauseName       = "quorumkv-cause-name"
	causeAddress    = "quorumkv-cause-address"
	causeCommonName = "quorumkv-cause-common-name"
)

// credentialsOf returns the credentials of the client, or of the original caller of an in-process call.
func credentialsOf(ctx context.Context) credentials {
	v := port.VisitorOf(ctx)
	if v == nil {
		return credentials{token: lastOf(ctx, causeToken), name: lastOf(ctx, CauseName)}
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

type pathKey struct{}

// HTTPPath returns the path of the request for a context from FromHTTP.
func HTTPPath(ctx context.Context) string {
	path, _ := ctx.Value(pathKey{}).(string)
	return path
}

// FromHTTP returns the context of an HTTP request, with its path and the token of its Authorization header.
func FromHTTP(r *http.Request) context.Context {
	ctx := context.WithValue(r.Context(), pathKey{}, r.URL.Path)
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameSwagger, r.Header.Get("Authorization"))
}

// tokenOf returns the token of a gRPC call, or of an HTTP request that is about to become an in-process call.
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

func withoutBearer(value string) string {
	return strings.TrimSpace(strings.TrimPrefix(value, "Bearer "))
}

// lastOf returns the last value of a key. Earlier values come from the client, which can send any metadata through the gateway.
func lastOf(ctx context.Context, key string) string {
	if v := metadata.ValueFromIncomingContext(ctx, key); len(v) > 0 {
		return v[len(v)-1]
	}
	return ""
}

// withCause adds the caller's credentials to an in-process call. It sets every key, even to an empty value, so that a value from the
// client is never the last one.
func withCause(ctx context.Context) context.Context {
	c, proof := credentialsOf(ctx), ""
	if caller := callOf(ctx); caller != nil && caller.proof.User != "" {
		proof = EncodeProof(caller.proof)
	}
	return metadata.AppendToOutgoingContext(ctx,
		causeToken, c.token, CauseName, c.name, causeAddress, Address(ctx), causeCommonName, commonNameOf(ctx), CauseProof, proof)
}

// InterceptUnary forwards the caller's credentials with an in-process call.
func InterceptUnary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return invoke(withCause(ctx), method, req, reply, conn, options...)
}

// InterceptStream is InterceptUnary for streams.
func InterceptStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return open(withCause(ctx), desc, conn, method, options...)
}

// Lock, Campaign and Observe call this member's own services for as long as their client waits, which may be longer than its token
// lasts. Those in-process calls therefore inherit the identity that was verified when the client's call began. As on a stream, it stays
// valid until the user is deleted or gets a new password, and permissions are checked for each call.

// CauseProof is the metadata key of that identity: the auth revision in 8 bytes, then the user name.
const CauseProof = "quorumkv-cause-proof-bin"

// EncodeProof returns the value of CauseProof for an identity.
func EncodeProof(who token.Statement) string {
	return string(binary.BigEndian.AppendUint64(nil, who.Revision)) + who.User
}

// inheritedProof returns the identity that an in-process call carries. It is empty for a call from the network.
func inheritedProof(ctx context.Context) token.Statement {
	if port.VisitorOf(ctx) != nil {
		return token.Statement{}
	}
	value := lastOf(ctx, CauseProof)
	if len(value) <= 8 {
		return token.Statement{}
	}
	return token.Statement{User: value[8:], Revision: binary.BigEndian.Uint64([]byte(value[:8]))}
}

// Address returns the address of the client, or of the original caller of an in-process call.
func Address(ctx context.Context) string {
	if v := port.VisitorOf(ctx); v != nil {
		return v.RemoteAddr().String()
	}
	return lastOf(ctx, causeAddress)
}
