package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	descDiskFree    = desc("quorumkv_disk_free_bytes", "Free space on the volume of the data directory.")
	descDiskReserve = desc("quorumkv_disk_reserve_bytes",
		"Size in bytes of the disk ballast. The NOSPACE alarm is raised when free space falls below twice this size.")
)

// spaceMetrics export the node's last sample of the data volume. A scrape does not query the volume, because it would block on a hung disk.
type spaceMetrics struct {
	last atomic.Pointer[diskSpace] // nil before the first sample
}

type diskSpace struct{ free, reserve uint64 }

func newSpaceMetrics(r prometheus.Registerer) *spaceMetrics {
	m := &spaceMetrics{}
	r.MustRegister(m)
	return m
}

func (m *spaceMetrics) observe(free, reserve uint64) { m.last.Store(&diskSpace{free, reserve}) }

// Describe implements prometheus.Collector.
func (m *spaceMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descDiskFree
	ch <- descDiskReserve
}

// Collect implements prometheus.Collector.
func (m *spaceMetrics) Collect(ch chan<- prometheus.Metric) {
	if s := m.last.Load(); s != nil {
		ch <- prometheus.MustNewConstMetric(descDiskFree, prometheus.GaugeValue, float64(s.free))
		ch <- prometheus.MustNewConstMetric(descDiskReserve, prometheus.GaugeValue, float64(s.reserve))
	}
}
