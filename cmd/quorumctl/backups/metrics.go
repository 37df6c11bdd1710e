package backups

import (
	"cmp"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// serveMetrics serves the figures of a run at /metrics until stop is called.
func serveMetrics(address string, stats *backup.Stats) (bound net.Addr, stop func(), err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, nil, exit.Errorf(exit.BadArgs, "--listen-metrics: %w", err).Hint("specify a free HOST:PORT, for example 127.0.0.1:2382")
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(newRegistry(stats), promhttp.HandlerOpts{}))
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener) // it ends with stop
	return listener.Addr(), func() { server.Close() }, nil
}

func newRegistry(stats *backup.Stats) *prometheus.Registry {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	counter := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	mark := func() *chain.Mark { return cmp.Or(stats.Complete.Load(), &chain.Mark{Time: time.Unix(0, 0)}) }
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		gauge("quorumkv_backup_complete_timestamp_seconds", "Unix time up to which the backup is complete; 0 until it first is.", func() float64 {
			return float64(mark().Time.UnixMilli()) / 1000
		}),
		gauge("quorumkv_backup_complete_revision", "Revision up to which the backup is complete.", func() float64 {
			return float64(mark().Revision)
		}),
		gauge("quorumkv_backup_spare", "1 while another run writes the backup and this one waits.", func() float64 {
			if stats.Spare.Load() {
				return 1
			}
			return 0
		}),
		gauge("quorumkv_backup_failed_snapshots", "Snapshots that have failed since a new chain last became complete.", func() float64 {
			return float64(stats.FailedSnapshots.Load())
		}),
		counter("quorumkv_backup_failures_total", "Failed attempts to read the source or to write the backup.", stats.Failures.Load),
		counter("quorumkv_backup_chains_started_total", "Chains that this run has begun, each with a snapshot.", stats.Chains.Load),
	)
	return registry
}
