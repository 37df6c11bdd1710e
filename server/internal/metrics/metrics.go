// Package metrics defines a member's Prometheus metrics, except those that a limit, the transport or another component registers itself.
//
// A value reaches a scrape in one of three ways:
//
//   - The client services update the fields of [Metrics], and the interceptors of a [MethodTable] count each gRPC call.
//   - The node reports durations that only it can measure to the observer from [NewNodeObserver], from its loop and its lanes.
//   - Everything that the node knows anyway is read from its published status and view at the time of the scrape (scrape.go).
//
// # Invariants
//
//   - Names, types and labels are part of the API, because dashboards and alerts depend on them. They are etcd's wherever etcd measures the
//     same thing; all others begin with quorumkv_.
//   - Counting a request allocates nothing, because the series of each method and each kind of request are looked up once, at the start.
//   - A scrape never waits for the node's loop or for the data volume, so it works while the disk hangs.
//   - A client cannot create an unbounded number of series.
package metrics

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"

	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Node is the member that a scrape reads. Its methods must not block.
type Node interface {
	Status() raftnode.Status
	// View returns nil while the member has no state to serve.
	View() *apply.View
}

// Config describes a member to its metrics.
type Config struct {
	Node       Node
	MemberID   uint64
	QuotaBytes int64
	// DataVersion is the etcd version that the cluster reports for its data.
	DataVersion string
	// ExchangesDead is set if the leader replaces dead voters automatically. Only then are spares reported.
	ExchangesDead bool
	// LatencyHistograms adds a latency histogram for each gRPC method.
	LatencyHistograms bool
	// AllRuntimeMetrics adds all metrics of package runtime/metrics, such as the scheduler's latency and the live heap.
	AllRuntimeMetrics bool
	// Check examines the cluster, for the leader's metrics about failure tolerance. It may be nil.
	Check func(context.Context, *diagrpc.DiagnoseRequest) (*diagrpc.Report, error)
}

// Metrics holds what the client services count and time as they work. It is safe for concurrent use.
type Metrics struct {
	// Handler serves /metrics.
	Handler http.Handler

	// Bytes of gRPC messages, and calls by the API version of their client.
	SentBytes, ReceivedBytes    prometheus.Counter
	UnaryClients, StreamClients *ClientVersions

	// Latency by kind of request.
	Put, DeleteRange, Txn, ReadOnlyTxn, Range, Compaction, HashKV, LeaseGrant, LeaseRevoke Latency
	// Hash takes seconds.
	Hash prometheus.Observer

	// Ranges counts the ranges that were served without a Raft entry. The node counts the others.
	Ranges *atomic.Uint64
	// ReadsFailed counts failed linearizable reads.
	ReadsFailed prometheus.Counter

	WatchEvents  prometheus.Counter
	WatchStreams prometheus.Gauge
	// WatchSend and WatchSendPerEvent take seconds.
	WatchSend, WatchSendPerEvent prometheus.Observer

	LeaseRenewed prometheus.Counter
	Redirects    prometheus.Counter
	// LeaseTTL takes seconds.
	LeaseTTL prometheus.Observer

	// Results of /health.
	HealthSuccess, HealthFail prometheus.Counter

	calls  *callMetrics
	probe  *prometheus.GaugeVec
	probes *prometheus.CounterVec

	walSyncs prometheus.Observer
}

// handlerFor serves the metrics of a registry. With the standard library's gzip, which promhttp uses, compression takes 40% of a scrape.
func handlerFor(r *prometheus.Registry) http.Handler {
	compress, err := gzhttp.NewWrapper(gzhttp.CompressionLevel(gzip.BestSpeed))
	if err != nil {
		panic(err) // only an invalid option causes it
	}
	return compress(promhttp.InstrumentMetricHandler(r, promhttp.HandlerFor(r, promhttp.HandlerOpts{DisableCompression: true})))
}

func runtimeCollector(all bool) prometheus.Collector {
	if all {
		return collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.MetricsAll))
	}
	return collectors.NewGoCollector()
}

// New registers the metrics of the client services, the collector of the node's status, and the collectors of the Go runtime
// and the process.
func New(r *prometheus.Registry, cfg Config) *Metrics {
	m := &Metrics{
		Ranges:        new(atomic.Uint64),
		walSyncs:      walSyncs(r),
		Handler:       handlerFor(r),
		SentBytes:     counter(r, "etcd_network_client_grpc_sent_bytes_total", "Bytes sent to gRPC clients."),
		ReceivedBytes: counter(r, "etcd_network_client_grpc_received_bytes_total", "Bytes received from gRPC clients."),
		WatchEvents:   counter(r, "etcd_debugging_mvcc_events_total", "Events sent to watchers by this member."),
		WatchStreams: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "etcd_debugging_mvcc_watch_stream_total", Help: "Number of open watch streams on this member.",
		}),
		ReadsFailed:  counter(r, "etcd_server_read_indexes_failed_total", "Linearizable reads that failed."),
		Redirects:    counter(r, "quorumkv_client_redirects_total", "Attempts refused so that the client tries its next endpoint."),
		LeaseRenewed: counter(r, "etcd_debugging_lease_renewed_total", "Leases renewed through this member."),
		LeaseTTL:     histogram(r, "etcd_debugging_lease_ttl_total", "TTLs of the leases granted through this member, in seconds.", 1, 24),
		Hash:         histogram(r, "etcd_mvcc_hash_duration_seconds", "Time to serve a Hash request.", 0.01, 15),
		WatchSend: histogram(r, "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds",
			"Time to send one batch of events on a watch stream.", 0.001, 14),
		WatchSendPerEvent: histogram(r, "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds",
			"Time to send one batch of events on a watch stream, divided by the number of events.", 0.001, 14),
		HealthSuccess: counter(r, "etcd_server_health_success", "Health checks that succeeded."),
		HealthFail:    counter(r, "etcd_server_health_failures", "Health checks that failed."),
		probe: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "etcd_server_healthcheck", Help: "Latest result of each health check: 1 for success, 0 for failure.",
		}, []string{"type", "name"}),
		probes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "etcd_server_healthchecks_total", Help: "Total number of runs of each health check, by result.",
		}, []string{"type", "name", "status"}),
	}
	r.MustRegister(m.WatchStreams, m.probe, m.probes, statusCollector{Config: cfg, ranges: m.Ranges}, &toleranceCollector{Config: cfg})

	clients := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "etcd_server_client_requests_total", Help: "Total number of client requests, by the API version that the client reports.",
	}, []string{"type", "client_api_version"})
	m.UnaryClients, m.StreamClients = newClientVersions(clients, "unary"), newClientVersions(clients, "stream")

	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "etcd_server_request_duration_seconds", Help: "Time from the arrival of a request at the store to its response.",
		Buckets: ui.LatencyBounds,
	}, []string{"type", "success"})
	for kind, rm := range map[string]*Latency{
		"Put": &m.Put, "DeleteRange": &m.DeleteRange, "Txn": &m.Txn, "ReadonlyTxn": &m.ReadOnlyTxn,
		"Range": &m.Range, "Compaction": &m.Compaction,
		"LeaseGrant": &m.LeaseGrant, "LeaseRevoke": &m.LeaseRevoke,
	} {
		rm.ok, rm.failed = durations.WithLabelValues(kind, "true"), durations.WithLabelValues(kind, "false")
	}

	rangeReads := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "etcd_server_range_duration_seconds", Help: "Time to read a range from the store, excluding the wait for a read index.",
		Buckets: prometheus.ExponentialBuckets(0.0001, 2, 20),
	}, []string{"success"})
	m.Range.Read = &Latency{ok: rangeReads.WithLabelValues("true"), failed: rangeReads.WithLabelValues("false")}

	hashKV := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "etcd_mvcc_hash_rev_duration_seconds", Help: "Time to hash the history up to a revision.",
		Buckets: prometheus.ExponentialBuckets(0.01, 2, 15),
	})
	m.HashKV = Latency{ok: hashKV, failed: hashKV}

	m.calls = newCallMetrics(r, cfg.LatencyHistograms)
	r.MustRegister(clients, durations, rangeReads, hashKV)

	// Another user of the registry may have registered the process's collectors already.
	for _, c := range []prometheus.Collector{
		runtimeCollector(cfg.AllRuntimeMetrics), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := r.Register(c); err != nil && !errors.As(err, &prometheus.AlreadyRegisteredError{}) {
			panic(err)
		}
	}
	return m
}

// CountProbe records the result of one check of /livez or /readyz.
func (m *Metrics) CountProbe(kind, name string, good bool) {
	status := "error"
	if good {
		status = "success"
	}
	m.probe.With(prometheus.Labels{"type": kind, "name": name}).Set(boolValue(good))
	m.probes.With(prometheus.Labels{"type": kind, "name": name, "status": status}).Inc()
}

// counter registers a counter.
func counter(r prometheus.Registerer, name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	r.MustRegister(c)
	return c
}

// histogram registers a histogram with count buckets, whose bounds double from start.
func histogram(r prometheus.Registerer, name, help string, start float64, count int) prometheus.Observer {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(start, 2, count)})
	r.MustRegister(h)
	return h
}
