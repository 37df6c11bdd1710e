package metrics

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// Each command counts with its share of its batch.
func TestApplyDurations(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := newApplyMetrics(registry, 100*time.Millisecond)
	var work apply.Work
	work.Succeeded[apply.KindPut], work.Failed[apply.KindTxn] = 3, 1
	m.observe(800*time.Millisecond, &work)
	m.observe(400*time.Microsecond, &work)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, f := range families {
		switch f.GetName() {
		case "etcd_server_slow_apply_total":
			if got := f.GetMetric()[0].GetCounter().GetValue(); got != 1 {
				t.Errorf("%v slow batches, want 1", got)
			}
		case "etcd_server_apply_duration_seconds":
			for _, series := range f.GetMetric() {
				want := map[string]uint64{"Put": 6, "Txn": 2}[series.GetLabel()[0].GetValue()]
				h := series.GetHistogram()
				if h.GetSampleCount() != want || math.Abs(h.GetSampleSum()-float64(want/2)*0.2001) > 1e-9 {
					t.Errorf("%v", series)
				}
				for _, b := range h.GetBucket() { // 0.1 ms is in the first, 200 ms behind the eleventh
					below := want / 2
					if b.GetUpperBound() > 0.2 {
						below = want
					}
					if b.GetCumulativeCount() != below {
						t.Errorf("%d up to %v, want %d", b.GetCumulativeCount(), b.GetUpperBound(), below)
					}
				}
				found++
			}
		}
	}
	if found != 2 {
		t.Errorf("%d series, want 2", found)
	}
}
