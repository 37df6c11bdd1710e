package metrics

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// callMetrics count gRPC calls under the names of go-grpc-middleware, which etcd uses. That library looks up a method's counters with
// every call; a MethodTable looks them up once.
type callMetrics struct {
	started, handled, received, sent *prometheus.CounterVec
	seconds                          *prometheus.HistogramVec // nil without Config.LatencyHistograms
	unaryRedirects                   prometheus.Counter
}

// methodMetrics are the counters of one method.
type methodMetrics struct {
	started, received, sent prometheus.Counter
	handled                 [codes.Unauthenticated + 1]prometheus.Counter // by code; Unauthenticated is the highest
	unaryRedirects          prometheus.Counter                            // shared by all methods
	seconds                 prometheus.Observer                           // nil without Config.LatencyHistograms
}

// MethodTable holds the counters of one gRPC server's methods, by full method name. The server is created with the interceptors of an
// empty table, which [Metrics.AddMethods] fills once the services are registered. The table must not change while the server runs.
type MethodTable map[string]*methodMetrics

func newCallMetrics(r prometheus.Registerer, latencyHistograms bool) *callMetrics {
	vec := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help},
			append([]string{"grpc_type", "grpc_service", "grpc_method"}, labels...))
		r.MustRegister(c)
		return c
	}
	m := &callMetrics{
		started:  vec("grpc_server_started_total", "Total number of RPCs started on the server."),
		handled:  vec("grpc_server_handled_total", "Total number of RPCs completed on the server, regardless of success or failure.", "grpc_code"),
		received: vec("grpc_server_msg_received_total", "Total number of RPC stream messages received on the server."),
		sent:     vec("grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server."),
	}
	m.unaryRedirects = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_unary_redirects_total",
		Help: "Unary calls that ended with a redirect. grpc_server_handled_total counts them as Unavailable, although the client repeats them.",
	})
	r.MustRegister(m.unaryRedirects)
	if latencyHistograms {
		m.seconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "grpc_server_handling_seconds",
			Help:    "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
			Buckets: prometheus.DefBuckets,
		}, []string{"grpc_type", "grpc_service", "grpc_method"})
		r.MustRegister(m.seconds)
	}
	return m
}

// AddMethods adds every method that is registered with s to t. It creates all their series with the value zero, because alert rules
// compare rates, and a series that first appears with an error has no rate.
func (m *Metrics) AddMethods(t MethodTable, s *grpc.Server) {
	for service, info := range s.GetServiceInfo() {
		for _, method := range info.Methods {
			t["/"+service+"/"+method.Name] = m.calls.method(service, method)
		}
	}
}

func (m *callMetrics) method(service string, info grpc.MethodInfo) *methodMetrics {
	labels := []string{callType(info), service, info.Name}
	mm := &methodMetrics{
		started:  m.started.WithLabelValues(labels...),
		received: m.received.WithLabelValues(labels...),
		sent:     m.sent.WithLabelValues(labels...),

		unaryRedirects: m.unaryRedirects,
	}
	for code := range mm.handled {
		mm.handled[code] = m.handled.WithLabelValues(append(labels, codes.Code(code).String())...)
	}
	if m.seconds != nil {
		mm.seconds = m.seconds.WithLabelValues(labels...)
	}
	return mm
}

func callType(info grpc.MethodInfo) string {
	switch {
	case info.IsClientStream && info.IsServerStream:
		return "bidi_stream"
	case info.IsClientStream:
		return "client_stream"
	case info.IsServerStream:
		return "server_stream"
	}
	return "unary"
}

// Unary returns an interceptor that counts each call and passes it to next. Chaining the two with gRPC would allocate for each call.
func (t MethodTable) Unary(next grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		m := t[info.FullMethod]
		began := m.begin()
		m.received.Inc()
		resp, err := next(ctx, req, info, handler)
		if err == nil {
			m.sent.Inc()
		} else if errors.Is(err, apiext.ErrRedirect) {
			m.unaryRedirects.Inc()
		}
		m.end(began, err)
		return resp, err
	}
}

// Stream is Unary for streams. It also counts their messages.
func (t MethodTable) Stream(next grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		m := t[info.FullMethod]
		began := m.begin()
		err := next(srv, &countedStream{ss, m}, info, handler)
		m.end(began, err)
		return err
	}
}

// begin counts a new call. It reads the clock only if the latency is measured.
func (m *methodMetrics) begin() (began time.Time) {
	m.started.Inc()
	if m.seconds != nil {
		began = time.Now()
	}
	return began
}

func (m *methodMetrics) end(began time.Time, err error) {
	if code := codeOf(err); int(code) < len(m.handled) {
		m.handled[code].Inc()
	}
	if m.seconds != nil {
		m.seconds.Observe(time.Since(began).Seconds())
	}
}

// codeOf returns the code that the client gets for err.
func codeOf(err error) codes.Code {
	if err == nil {
		return codes.OK
	}
	if s, ok := status.FromError(err); ok {
		return s.Code()
	}
	return status.FromContextError(err).Code()
}

// countedStream counts the messages of a stream.
type countedStream struct {
	grpc.ServerStream
	metrics *methodMetrics
}

func (s *countedStream) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	if err == nil {
		s.metrics.sent.Inc()
	}
	return err
}

func (s *countedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil {
		s.metrics.received.Inc()
	}
	return err
}
