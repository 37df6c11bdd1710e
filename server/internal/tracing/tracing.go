// Package tracing exports requests as OpenTelemetry spans, over OTLP/gRPC. It sets none of OpenTelemetry's global state, which belongs to
// the program that embeds a member.
package tracing

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/server/internal/timing"
)

// etcd's defaults.
const (
	DefaultAddress     = "localhost:4317"
	DefaultServiceName = "etcd"
)

// SampleAll is the sampling rate at which every request is traced.
const SampleAll = 1_000_000

const (
	// flushLimit is how long Close waits for the collector. An idle member has to stop within 1.5 s.
	flushLimit = 300 * time.Millisecond
	// warnInterval is the least time between two warnings about the collector.
	warnInterval = time.Minute
)

// Config has the settings of the --distributed-tracing flags.
type Config struct {
	Address, ServiceName, InstanceID string
	// SamplingRate is per million, and applies to requests without a trace context. All others follow their caller's decision.
	SamplingRate int64
}

// Tracer creates and exports spans. A nil Tracer traces nothing. It is safe for concurrent use.
type Tracer struct {
	exporter sdk.SpanExporter
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// New returns a tracer, which connects to the collector when it has the first spans. The caller closes it.
func New(cfg Config, logger hclog.Logger) (*Tracer, error) {
	otlp, err := otlptracegrpc.New(context.Background(), otlptracegrpc.WithInsecure(), otlptracegrpc.WithEndpoint(cfg.Address))
	if err != nil {
		return nil, fmt.Errorf("create the OTLP exporter for %q: %w", cfg.Address, err)
	}
	service := []attribute.KeyValue{semconv.ServiceName(cfg.ServiceName)}
	if cfg.InstanceID != "" {
		service = append(service, semconv.ServiceInstanceID(cfg.InstanceID))
	}
	exporter := &loggingExporter{SpanExporter: otlp, logger: logger.With("address", cfg.Address)}
	exporter.warnings.Interval = warnInterval
	provider := sdk.NewTracerProvider(
		sdk.WithBatcher(exporter), // drops spans when its queue is full, so no request waits for the collector
		sdk.WithResource(resource.NewSchemaless(service...)),
		sdk.WithSampler(sdk.ParentBased(sdk.TraceIDRatioBased(float64(cfg.SamplingRate)/SampleAll))),
	)
	return &Tracer{exporter: exporter, provider: provider, tracer: provider.Tracer("github.com/quorumkv/quorumkv/server")}, nil
}

// Close exports the remaining spans, unless the collector is slow.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushLimit)
	defer cancel()
	if t.provider.Shutdown(ctx) != nil {
		_ = t.exporter.Shutdown(ctx) // cancels the export that is still running
	}
}

// Span is the span of a request that is sampled.
type Span struct {
	tracer trace.Tracer
	span   trace.Span
}

// Start begins the span of a gRPC call, as a child of the W3C trace context in the call's metadata, and makes the call's timer keep its
// intervals. It returns nil if the call is not sampled.
func (t *Tracer) Start(call *timing.Timer, method string) *Span {
	if t == nil {
		return nil
	}
	parent := propagation.TraceContext{}.Extract(context.Background(), incomingMetadata{call})
	_, span := t.tracer.Start(parent, strings.TrimPrefix(method, "/"),
		trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(call.Started()))
	if !span.IsRecording() {
		return nil
	}
	call.KeepIntervals()
	return &Span{t.tracer, span}
}

// TraceID returns the ID of the span's trace, in hexadecimal.
func (s *Span) TraceID() string { return s.span.SpanContext().TraceID().String() }

// End ends the span, and gives it a child for each interval of a named phase.
func (s *Span) End(r *timing.Request, intervals []timing.Interval) {
	parent := trace.ContextWithSpan(context.Background(), s.span)
	for _, i := range intervals {
		if i.Phase != timing.Other {
			_, child := s.tracer.Start(parent, i.Phase.String(), trace.WithTimestamp(i.Start))
			child.End(trace.WithTimestamp(i.End))
		}
	}
	s.span.SetAttributes(attributesOf(r)...)
	if r.Error != "" {
		s.span.SetStatus(codes.Error, r.Error)
	}
	s.span.End(trace.WithTimestamp(r.Start.Add(r.Took)))
}

func attributesOf(r *timing.Request) []attribute.KeyValue {
	list := []attribute.KeyValue{
		semconv.RPCSystemNameGRPC, semconv.RPCMethod(strings.TrimPrefix(r.Method, "/")),
		attribute.Int("quorumkv.response_bytes", r.ResponseBytes),
	}
	for _, a := range [...]struct {
		key  attribute.Key
		text string
	}{
		{"quorumkv.client", r.Client}, {semconv.UserNameKey, r.User}, {"quorumkv.key", string(r.Key)}, {"quorumkv.range_end", string(r.RangeEnd)},
	} {
		if a.text != "" {
			list = append(list, a.key.String(display.Escape(a.text))) // one string that is not UTF-8 would fail a whole OTLP batch
		}
	}
	for phase, d := range r.Phases {
		list = append(list, attribute.Float64("quorumkv.seconds."+timing.Phase(phase).String(), d.Seconds()))
	}
	return list
}

// incomingMetadata is the metadata of a gRPC call as a read-only [propagation.TextMapCarrier].
type incomingMetadata struct{ call context.Context }

func (m incomingMetadata) Get(key string) string {
	if values := metadata.ValueFromIncomingContext(m.call, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

func (incomingMetadata) Set(string, string) {}
func (incomingMetadata) Keys() []string     { return nil }

// loggingExporter reports failed exports in the server log. OpenTelemetry would print each of them to stderr.
type loggingExporter struct {
	sdk.SpanExporter
	logger   hclog.Logger
	warnings rate.Sometimes
}

func (e *loggingExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.warnings.Do(func() {
			e.logger.Warn("failed to export spans: check that an OTLP/gRPC collector listens at --distributed-tracing-address", "error", err)
		})
	}
	return nil
}
