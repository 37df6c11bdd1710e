package server

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/server/internal/tracing"
)

// collector is an OTLP receiver on loopback.
type collector struct {
	collectorpb.UnimplementedTraceServiceServer
	net.Listener
	connections atomic.Int32
	respond     func(context.Context) error // may be nil

	mu       sync.Mutex
	received collectorpb.ExportTraceServiceRequest
}

// startCollector returns a collector, and the configuration of a member that exports to it.
func startCollector(t *testing.T, respond func(context.Context) error) (*collector, Config) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, server := &collector{Listener: l, respond: respond}, grpc.NewServer()
	collectorpb.RegisterTraceServiceServer(server, c)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(c) })
	t.Cleanup(func() { server.Stop(); serving.Wait() })

	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10") // milliseconds between exports
	cfg := anyPort(t)
	cfg.EnableDistributedTracing, cfg.DistributedTracingAddress = true, l.Addr().String()
	return c, cfg
}

func (c *collector) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.connections.Add(1)
	}
	return conn, err
}

func (c *collector) Export(ctx context.Context, r *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	c.received.ResourceSpans = append(c.received.ResourceSpans, r.ResourceSpans...)
	c.mu.Unlock()
	if c.respond != nil {
		return nil, c.respond(ctx)
	}
	return &collectorpb.ExportTraceServiceResponse{}, nil
}

// spans returns what has arrived, and all of it as text.
func (c *collector) spans() (spans []*tracepb.Span, resource map[string]string, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.received.ResourceSpans {
		resource = stringAttributes(r.Resource.Attributes)
		for _, scope := range r.ScopeSpans {
			spans = append(spans, scope.Spans...)
		}
	}
	return spans, resource, prototext.Format(&c.received)
}

// await returns the span of a method with a key, once it has arrived. Its children have arrived before it.
func (c *collector) await(t *testing.T, method, key string) (span *tracepb.Span) {
	t.Helper()
	testkit.Eventually(t, "the span of "+method+" "+key+" arrives", func() bool {
		span = c.find(method, key)
		return span != nil
	})
	return span
}

func (c *collector) find(method, key string) *tracepb.Span {
	spans, _, _ := c.spans()
	for _, s := range spans {
		if "/"+s.Name == method && stringAttributes(s.Attributes)["quorumkv.key"] == key {
			return s
		}
	}
	return nil
}

func stringAttributes(list []*commonpb.KeyValue) map[string]string {
	m := map[string]string{}
	for _, a := range list {
		m[a.Key] = a.Value.GetStringValue()
	}
	return m
}

// The trace context of a caller such as kube-apiserver.
const callerTrace, callerSpan = "0123456789abcdef0123456789abcdef", "00000000000000ab"

const sampledParent, unsampledParent = "00-" + callerTrace + "-" + callerSpan + "-01", "00-" + callerTrace + "-" + callerSpan + "-00"

func withParent(t *testing.T, traceparent string) context.Context {
	return metadata.AppendToOutgoingContext(testContext(t), "traceparent", traceparent)
}

func TestSpansContinueTheCallersTrace(t *testing.T) {
	collector, cfg := startCollector(t, nil)
	cfg.DistributedTracingInstanceID, cfg.WarningUnaryRequestDuration = "member-1", time.Nanosecond
	r := run(t, cfg)
	c, ctx := r.client(t), withParent(t, sampledParent)
	if err := errors.Join(
		errorOf(c.Put(ctx, "/k\xff\x1b", strings.Repeat("v", 100<<10))), errorOf(c.Get(ctx, "/k", clientv3.WithPrefix())),
	); err != nil {
		t.Fatal(err)
	}

	for _, call := range []struct {
		method, key, escaped string
		phases               []string
	}{
		{pb.KV_Put_FullMethodName, "/k\xff\x1b", `/k\xff\x1b`, []string{"queue", "wal-sync", "quorum", "apply"}},
		{pb.KV_Range_FullMethodName, "/k", "/k", []string{"queue", "quorum", "apply", "send"}},
	} {
		span := collector.await(t, call.method, call.escaped)
		if hex.EncodeToString(span.TraceId) != callerTrace || hex.EncodeToString(span.ParentSpanId) != callerSpan ||
			span.Kind != tracepb.Span_SPAN_KIND_SERVER {
			t.Errorf("%s is not a server span below the caller's: %v", call.method, span)
		}
		children := map[string]time.Duration{}
		spans, _, _ := collector.spans()
		for _, s := range spans {
			if slices.Equal(s.ParentSpanId, span.SpanId) && slices.Equal(s.TraceId, span.TraceId) {
				children[s.Name] += time.Duration(s.EndTimeUnixNano - s.StartTimeUnixNano)
				if s.StartTimeUnixNano < span.StartTimeUnixNano || s.EndTimeUnixNano > span.EndTimeUnixNano {
					t.Errorf("%v lies outside its parent %v", s, span)
				}
			}
		}
		slow := awaitSlow(t, r.api, call.method, call.key)
		if slow.TraceID != callerTrace {
			t.Errorf("the slow request has the trace ID %q, want %s", slow.TraceID, callerTrace)
		}
		for phase, d := range slow.Phases {
			if name := timing.Phase(phase).String(); slices.Contains(call.phases, name) && (d == 0 || children[name] != d) {
				t.Errorf("%s: %s took %v in the spans and %v in the slow-request log, want the same and not 0", call.method, name, children[name], d)
			}
		}
	}
	if _, resource, _ := collector.spans(); resource["service.name"] != "etcd" || resource["service.instance.id"] != "member-1" {
		t.Errorf("the resource is %v, want the service etcd and the instance member-1", resource)
	}
}

func TestSampling(t *testing.T) {
	for _, rate := range []int64{0, tracing.SampleAll} {
		collector, cfg := startCollector(t, nil)
		cfg.DistributedTracingSamplingRate = rate
		c := run(t, cfg).client(t)
		if err := errors.Join(
			errorOf(c.Get(testContext(t), "no parent")), errorOf(c.Get(withParent(t, "nonsense"), "invalid parent")),
			errorOf(c.Get(withParent(t, unsampledParent), "unsampled")), errorOf(c.Get(withParent(t, sampledParent), "sampled")),
		); err != nil {
			t.Fatal(err)
		}
		collector.await(t, pb.KV_Range_FullMethodName, "sampled")
		for key, want := range map[string]bool{"no parent": rate > 0, "invalid parent": rate > 0, "unsampled": false} {
			if got := collector.find(pb.KV_Range_FullMethodName, key) != nil; got != want {
				t.Errorf("rate %d, %s: traced is %v, want %v", rate, key, got, want)
			}
		}
	}
}

func TestSpansHaveNoSecrets(t *testing.T) {
	collector, cfg := startCollector(t, nil)
	cfg.DistributedTracingSamplingRate, cfg.BcryptCost = tracing.SampleAll, 4
	c, ctx := run(t, cfg).client(t), testContext(t)
	if err := errors.Join(
		errorOf(c.UserAdd(ctx, "root", "secret password")), errorOf(c.UserGrantRole(ctx, "root", "root")), errorOf(c.AuthEnable(ctx)),
	); err != nil {
		t.Fatal(err)
	}
	login, err := c.Authenticate(ctx, "root", "secret password")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(metadata.AppendToOutgoingContext(ctx, "token", login.Token), "allowed", "secret value"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "denied", "secret value"); err == nil {
		t.Fatal("a put without a token succeeded")
	}
	if span := collector.await(t, pb.KV_Put_FullMethodName, "denied"); span.Status.GetCode() != tracepb.Status_STATUS_CODE_ERROR {
		t.Errorf("the span of a failed put is %v, want an error status", span)
	}
	if span := collector.await(t, pb.KV_Put_FullMethodName, "allowed"); stringAttributes(span.Attributes)["user.name"] != "root" {
		t.Errorf("the span of root's put is %v, want it to name the user", span)
	}
	collector.await(t, pb.Auth_Authenticate_FullMethodName, "")
	if _, _, text := collector.spans(); strings.Contains(text, "secret") || strings.Contains(text, login.Token) {
		t.Errorf("a value, a password or a token was exported:\n%s", text)
	}
}

func TestNoCollectorIsContactedUnlessTracingIsEnabled(t *testing.T) {
	collector, cfg := startCollector(t, nil)
	cfg.EnableDistributedTracing, cfg.DistributedTracingSamplingRate = false, tracing.SampleAll
	r := run(t, cfg)
	if _, err := r.client(t).Put(withParent(t, sampledParent), "k", "v"); err != nil {
		t.Fatal(err)
	}
	if err := r.stop(); err != nil || collector.connections.Load() != 0 {
		t.Errorf("stopped with the error %v after %d connections to the collector, want none", err, collector.connections.Load())
	}
}

func TestFailedExportIsLogged(t *testing.T) {
	_, cfg := startCollector(t, func(context.Context) error { return status.Error(codes.PermissionDenied, "unknown tenant") })
	log := newTap()
	r := start(t, cfg, log.logger())
	r.ready(t)
	if _, err := r.client(t).Put(withParent(t, sampledParent), "k", "v"); err != nil {
		t.Fatal(err)
	}
	log.wait(t, "failed to export spans.*unknown tenant")
}

func TestHangingCollectorBlocksNeitherRequestsNorTheStop(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "3600000") // only the stop can end the export
	t.Setenv("OTEL_BSP_EXPORT_TIMEOUT", "3600000")
	t.Setenv("OTEL_BSP_MAX_QUEUE_SIZE", "8")
	var hanging atomic.Int32
	collector, cfg := startCollector(t, func(ctx context.Context) error {
		hanging.Add(1)
		defer hanging.Add(-1)
		<-ctx.Done()
		return ctx.Err()
	})
	r := run(t, cfg)
	c, ctx := r.client(t), withParent(t, sampledParent)
	for range 100 {
		if _, err := c.Get(ctx, "k"); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "an export hangs", func() bool { return collector.connections.Load() > 0 && hanging.Load() > 0 })
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the export is canceled", func() bool { return hanging.Load() == 0 })
}

func TestTracingSettingsAreChecked(t *testing.T) {
	for _, c := range []struct {
		address string
		rate    int64
		want    string // in the error
	}{
		{"127.0.0.1:1", -1, "distributed-tracing-sampling-rate -1 is out of range"},
		{"127.0.0.1:1", tracing.SampleAll + 1, "distributed-tracing-sampling-rate 1000001 is out of range"},
		{"", 0, `distributed-tracing-address "" is not a gRPC address`},
		{"http://127.0.0.1:1", 0, "give the collector's host and port"},
		{"127.0.0.1:99999", 0, "give the collector's host and port"},
		{"127.0.0.1:abc", 0, "give the collector's host and port"},
	} {
		cfg := DefaultConfig()
		cfg.DistributedTracingAddress, cfg.DistributedTracingSamplingRate = c.address, c.rate
		if err := cfg.Validate(); err != nil {
			t.Errorf("%+v is rejected while tracing is disabled: %v", c, err)
		}
		cfg.EnableDistributedTracing = true
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
}
