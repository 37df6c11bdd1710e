package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// applyMetrics measure how long commands take to apply. Commands are applied in batches, and reading the clock would cost more than most
// commands do, so each command counts with an equal share of its batch's time.
type applyMetrics struct {
	slowApply time.Duration
	slow      prometheus.Counter
	took      applyDurations
}

func newApplyMetrics(r prometheus.Registerer, slowApply time.Duration) *applyMetrics {
	m := &applyMetrics{
		slowApply: slowApply,
		slow:      counter(r, "etcd_server_slow_apply_total", "Total number of command batches that took longer than --warning-apply-duration to apply."),
	}
	r.MustRegister(&m.took)
	return m
}

func (m *applyMetrics) observe(d time.Duration, work *apply.Work) {
	if d > m.slowApply {
		m.slow.Inc()
	}
	m.took.observe(d, work)
}

// opNames are etcd's values of the label op. Member attributes count as ClusterMemberAttrSet; etcd has no equivalent of Internal.
var opNames = [apply.Kinds]string{
	apply.KindPut: "Put", apply.KindDeleteRange: "DeleteRange", apply.KindTxn: "Txn", apply.KindCompaction: "Compaction",
	apply.KindLeaseGrant: "LeaseGrant", apply.KindLeaseRevoke: "LeaseRevoke", apply.KindAlarm: "Alarm",
	apply.KindMember: "ClusterMemberAttrSet", apply.KindInternal: "Internal",
	apply.KindAuth: "Auth",
}

const applyBuckets = 20

var (
	descApplyDuration = desc("etcd_server_apply_duration_seconds", "Time to apply a command.", "version", "op", "success")
	// applyBounds are etcd's: from 0.1 ms to 52 s.
	applyBounds = prometheus.ExponentialBuckets(0.0001, 2, applyBuckets)
)

// applyDurations are histograms that take many equal observations at once, which prometheus.Histogram cannot.
type applyDurations struct {
	mu     sync.Mutex
	series [apply.Kinds][2]durations // by kind; failed, succeeded
}

// durations is one histogram. Its buckets are not cumulative.
type durations struct {
	count   uint64
	sum     float64
	buckets [applyBuckets + 1]uint64
}

func (a *applyDurations) observe(d time.Duration, work *apply.Work) {
	commands := work.Commands()
	if commands == 0 {
		return
	}
	each := d.Seconds() / float64(commands)
	bucket := 0
	for bucket < applyBuckets && each > applyBounds[bucket] {
		bucket++
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for kind := range apply.Kinds {
		a.series[kind][0].add(work.Failed[kind], each, bucket)
		a.series[kind][1].add(work.Succeeded[kind], each, bucket)
	}
}

func (d *durations) add(n uint64, each float64, bucket int) {
	d.count += n
	d.sum += each * float64(n)
	d.buckets[bucket] += n
}

// Describe implements prometheus.Collector.
func (a *applyDurations) Describe(ch chan<- *prometheus.Desc) { ch <- descApplyDuration }

// Collect implements prometheus.Collector. As in etcd, a series appears with its first command.
func (a *applyDurations) Collect(ch chan<- prometheus.Metric) {
	a.mu.Lock()
	series := a.series
	a.mu.Unlock()
	for kind, outcomes := range series {
		for i, success := range []string{"false", "true"} {
			d := &outcomes[i]
			if d.count == 0 {
				continue
			}
			below, cumulative := uint64(0), make(map[float64]uint64, applyBuckets)
			for b, bound := range applyBounds {
				below += d.buckets[b]
				cumulative[bound] = below
			}
			ch <- prometheus.MustNewConstHistogram(descApplyDuration, d.count, d.sum, cumulative, "v3", opNames[kind], success)
		}
	}
}
