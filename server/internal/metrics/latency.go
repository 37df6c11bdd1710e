package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Latency holds the histograms of one kind of request. They are looked up once, because a lookup by label costs more than an observation.
type Latency struct {
	// Read is the latency of the read from the store alone, without the wait for a read index. It is nil if that is not measured.
	Read *Latency

	ok, failed prometheus.Observer
}

// Observe records a request that began at start and has ended with err.
func (l *Latency) Observe(start time.Time, err error) {
	if err != nil {
		l.failed.Observe(time.Since(start).Seconds())
		return
	}
	l.ok.Observe(time.Since(start).Seconds())
}

// Load summarizes the requests so far for the web UI. It counts failed requests separately: as reads and writes, they would show load
// on a cluster that serves nothing.
func (m *Metrics) Load() *peerpb.Load {
	load := &peerpb.Load{
		Reads:    countsOf(m.Range.ok, m.ReadOnlyTxn.ok),
		Writes:   countsOf(m.Put.ok, m.DeleteRange.ok, m.Txn.ok),
		WalSyncs: countsOf(m.walSyncs),
	}
	for _, n := range countsOf(m.Range.failed, m.ReadOnlyTxn.failed, m.Put.failed, m.DeleteRange.failed, m.Txn.failed) {
		load.Failed += n
	}
	return load
}

// countsOf adds up histograms with the bounds ui.LatencyBounds. The result is not cumulative.
func countsOf(kinds ...prometheus.Observer) ui.Counts {
	sum := make(ui.Counts, len(ui.LatencyBounds)+1)
	for _, kind := range kinds {
		var m dto.Metric
		if h, ok := kind.(prometheus.Metric); !ok || h.Write(&m) != nil {
			continue // cannot happen with a histogram
		}
		below := uint64(0)
		for i, b := range m.GetHistogram().GetBucket() {
			sum[i] += b.GetCumulativeCount() - below
			below = b.GetCumulativeCount()
		}
		sum[len(sum)-1] += m.GetHistogram().GetSampleCount() - below
	}
	return sum
}
