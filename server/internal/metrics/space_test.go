package metrics

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// TestSpaceMetrics: the series are absent before the first sample, because a value of zero would fire an alert.
func TestSpaceMetrics(t *testing.T) {
	r := prometheus.NewRegistry()
	observer := NewNodeObserver(r, error.Error, 0)
	gather := func() (free, reserve float64) {
		t.Helper()
		families, err := r.Gather()
		if err != nil {
			t.Fatal(err)
		}
		free, reserve = -1, -1
		for _, f := range families {
			switch f.GetName() {
			case "quorumkv_disk_free_bytes":
				free = f.GetMetric()[0].GetGauge().GetValue()
			case "quorumkv_disk_reserve_bytes":
				reserve = f.GetMetric()[0].GetGauge().GetValue()
			}
		}
		return free, reserve
	}
	if free, reserve := gather(); free != -1 || reserve != -1 {
		t.Errorf("before the first sample: %v free, %v in reserve", free, reserve)
	}
	observer.Space(5000, 1000)
	observer.Space(3000, 1000)
	if free, reserve := gather(); free != 3000 || reserve != 1000 {
		t.Errorf("%v free, %v in reserve; want 3000 and 1000", free, reserve)
	}
}
