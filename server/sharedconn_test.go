package server

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/authz"
)

// A proxy may send gRPC and plain HTTP over one HTTP/2 connection, in any order.
func TestProxySharesOneConnection(t *testing.T) {
	haproxy := []http2.Setting{{ID: http2.SettingEnablePush}, {ID: http2.SettingMaxConcurrentStreams, Val: 100}}
	for name, tc := range map[string]struct {
		settings []http2.Setting
		header   []string
		steps    string
	}{
		"gRPC first":      {haproxy, nil, "grpc http grpc"},
		"ping first":      {haproxy, nil, "ping http grpc"},
		"HTTP first":      {nil, nil, "http grpc http"},
		"X-Forwarded-For": {nil, []string{"x-forwarded-for", "192.0.2.1"}, "grpc http"},
	} {
		t.Run(name, func(t *testing.T) {
			c := dialFrames(t, serve(t, newSoloNode(t), testConfig()), tc.settings)
			for step := range strings.FieldsSeq(tc.steps) {
				switch step {
				case "ping":
					c.check(c.WritePing(false, [8]byte{}))
				case "http":
					if got := c.request("GET", "/health", nil, tc.header...); got[":status"] != "200" {
						t.Errorf("/health: %v", got)
					}
				case "grpc":
					if got := c.status(tc.header...); got["grpc-status"] != "0" {
						t.Errorf("gRPC: %v", got)
					}
				}
			}
		})
	}
}

// A web page cannot use gRPC to get around the check of its origin.
func TestNoRelayForWebPages(t *testing.T) {
	c := dialFrames(t, serve(t, newSoloNode(t), testConfig()), nil)
	c.request("GET", "/health", nil)
	if got := c.status("origin", "https://example.com"); got[":status"] == "200" {
		t.Errorf("served: %v", got)
	}
}

// Relayed calls keep their errors, credentials, large messages and streams, and end with Unavailable when the member stops.
func TestRelayedCalls(t *testing.T) {
	_, e := serveUsers(t)
	proxied := func(ctx context.Context) context.Context {
		return metadata.AppendToOutgoingContext(ctx, "via", "2 proxy")
	}
	conn, anonymous := e.dial(t), proxied(testContext(t))
	kv, key := pb.NewKVClient(conn), []byte("/ann/k")
	_, err := kv.Put(metadata.AppendToOutgoingContext(anonymous, authz.CauseName, "root"), &pb.PutRequest{Key: key})
	checkStatus(t, err, rpctypes.ErrGRPCUserEmpty)

	ann := tokenFor(t, conn, "ann")
	watch, err := pb.NewWatchClient(conn).Watch(ann)
	if err != nil {
		t.Fatal(err)
	}
	_ = watch.Send(create(&pb.WatchCreateRequest{Key: key})) // Recv returns the reason of a failure
	if r, err := watch.Recv(); !r.GetCreated() {
		t.Fatalf("create a watch: %v, %v", r, err)
	}
	value := bytes.Repeat([]byte("v"), 1<<20)
	var header metadata.MD
	if _, err := kv.Put(ann, &pb.PutRequest{Key: key, Value: value}, grpc.Header(&header)); err != nil {
		t.Fatal(err)
	}
	if len(header.Get("date")) == 0 {
		t.Errorf("the call was not served by the HTTP server: %v", header)
	}
	if r, err := watch.Recv(); err != nil || !bytes.Equal(r.Events[0].Kv.Value, value) {
		t.Fatalf("event: %v", err)
	}
	_, err = kv.Put(ann, &pb.PutRequest{Key: key, Value: make([]byte, 8<<20)})
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("oversized put: %v", err)
	}
	e.stop()
	if _, err := watch.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("watch after the stop: %v", err)
	}
}

// Watches never end, so a limit on the streams of a proxy's connection would block its other calls.
func TestProxyConnectionCarriesManyStreams(t *testing.T) {
	ctx := metadata.AppendToOutgoingContext(testContext(t), "via", "2 proxy")
	conn := serve(t, newSoloNode(t), testConfig()).dial(t)
	for i := range 1100 {
		if _, err := watchOn(ctx, conn); err != nil {
			t.Fatalf("stream %d: %v", i+1, err)
		}
	}
	if err := putOn(t, conn); err != nil {
		t.Error(err)
	}
}

// A gRPC library's own connection goes directly to the gRPC server.
func TestDirectCallsAreNotRelayed(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	for name, settings := range map[string][]http2.Setting{
		"Go":         nil,
		"C and Java": {{ID: http2.SettingEnablePush}, {ID: http2.SettingMaxConcurrentStreams}},
		"Rust":       {{ID: http2.SettingEnablePush}},
	} {
		if got := dialFrames(t, e, settings).status(); got["grpc-status"] != "0" || got["date"] != "" { // only net/http adds a date
			t.Errorf("%s: %v", name, got)
		}
	}
}

// frameClient sends one request at a time over one HTTP/2 connection.
type frameClient struct {
	*http2.Framer
	t      *testing.T
	stream uint32 // of the next request
}

func dialFrames(t *testing.T, e *edge, settings []http2.Setting) *frameClient {
	conn, err := net.Dial("tcp", e.addr)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(testContext(t), func() { conn.Close() })
	c := &frameClient{Framer: http2.NewFramer(conn, conn), t: t, stream: 1}
	c.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_, err = io.WriteString(conn, http2.ClientPreface)
	c.check(err)
	c.check(c.WriteSettings(settings...))
	return c
}

func (c *frameClient) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// status calls Maintenance.Status, whose request is an empty message.
func (c *frameClient) status(header ...string) map[string]string {
	header = append([]string{"content-type", "application/grpc", "te", "trailers"}, header...)
	return c.request("POST", pb.Maintenance_Status_FullMethodName, make([]byte, 5), header...)
}

// request returns the headers and trailers of the response.
func (c *frameClient) request(method, path string, body []byte, header ...string) map[string]string {
	c.t.Helper()
	id := c.stream
	c.stream += 2
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	header = append([]string{":method", method, ":scheme", "http", ":path", path, ":authority", "localhost"}, header...)
	for i := 0; i < len(header); i += 2 {
		c.check(encoder.WriteField(hpack.HeaderField{Name: header[i], Value: header[i+1]}))
	}
	c.check(c.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: body == nil}))
	if body != nil {
		c.check(c.WriteData(id, true, body))
	}
	fields := map[string]string{}
	for {
		frame, err := c.ReadFrame()
		c.check(err)
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				c.check(c.WriteSettingsAck())
			}
		case *http2.MetaHeadersFrame:
			for _, f := range frame.Fields {
				fields[f.Name] = f.Value
			}
		}
		if f, ok := frame.(interface{ StreamEnded() bool }); ok && frame.Header().StreamID == id && f.StreamEnded() {
			return fields
		}
	}
}
