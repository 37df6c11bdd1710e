package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	gw "go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// bodyFactor is how much longer than the message in it a JSON text may be: its bytes are base64, and whatever a client
// wrote as escapes.
const bodyFactor = 8

// newGateway serves each gRPC method under its path below /v3/, with JSON in place of protobuf, through the member's
// connection to itself. Paths and forms are those that etcd generates from its protobuf files; its runtime, the same here,
// decides on codes and headers.
func newGateway(a *api) http.Handler {
	limit := bodyFactor * int64(a.limits.RequestBytes+messageOverheadBytes)
	mux := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, lineMarshaler{boundedMarshaler{
		Marshaler: &runtime.HTTPBodyMarshaler{Marshaler: &stableJSON{runtime.JSONPb{
			MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
			UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
		}}},
		limit: limit,
	}}),
		// etcd's unary responses have no HTTP trailers, and some clients (Net::Etcd) cannot parse them.
		runtime.WithOutgoingTrailerMatcher(func(string) (string, bool) { return "", false }),
		// Programs set etcd's metadata, such as hasleader, with headers named Grpc-Metadata-*. No key of it is trusted.
		runtime.WithLegacyHeaderMatching())
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		gw.RegisterKVHandler, gw.RegisterLeaseHandler, gw.RegisterClusterHandler, gw.RegisterMaintenanceHandler,
		gw.RegisterAuthHandler, registerQueueRoutes, registerTwoWayRoutes,
	} {
		if err := register(context.Background(), mux, a.self.conn); err != nil {
			panic(fmt.Sprintf("server: gateway: %v", err)) // only its constants could be wrong
		}
	}
	bodies := &intake{next: mux, budget: a.requests, largest: limit, timeout: a.bodyTimeout}
	return limitConcurrency(a.concurrency, &socketBridge{next: bodies, limit: limit, guard: a.guard})
}

// limitConcurrency responds with status 503 to the requests that the concurrency limit refuses.
func limitConcurrency(limit *limits.ConcurrencyLimit, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := limit.Admit(r.URL.Path); err != nil {
			http.Error(w, status.Convert(err).Message(), http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// withoutBeta serves the paths of etcd 3.3 under those of today.
func withoutBeta(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rest, ok := strings.CutPrefix(r.URL.Path, "/v3beta/"); ok {
			r.URL.Path = "/v3/" + rest
		}
		next.ServeHTTP(w, r)
	})
}

// lineMarshaler makes the newline after a streamed message part of the message, so that both are sent in one HTTP chunk. Clients such
// as etcd3gw parse each chunk as JSON, and fail on a chunk that has only the newline.
type lineMarshaler struct{ runtime.Marshaler }

func (m lineMarshaler) Marshal(v any) ([]byte, error) {
	text, err := m.Marshaler.Marshal(v)
	if _, unary := v.(proto.Message); err != nil || unary { // a streamed message is wrapped in a map, under "result" or "error"
		return text, err
	}
	return append(text, '\n'), nil
}

// Delimiter is empty because Marshal has added it.
func (lineMarshaler) Delimiter() []byte { return nil }

// boundedMarshaler bounds each message that is read: all of its text is kept until its end is found.
type boundedMarshaler struct {
	runtime.Marshaler
	limit int64
}

func (m boundedMarshaler) NewDecoder(r io.Reader) runtime.Decoder {
	bounded := &boundedReader{r: r, limit: m.limit}
	d := m.Marshaler.NewDecoder(bounded)
	return runtime.DecoderFunc(func(v any) error {
		bounded.left = bounded.limit
		return d.Decode(v)
	})
}

// boundedReader fails for who never comes to the end of a message.
type boundedReader struct {
	r           io.Reader
	limit, left int64 // bytes of one message
}

func (b *boundedReader) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, fmt.Errorf("message is too large: its JSON has more than %d bytes", b.limit)
	}
	n, err := b.r.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}
