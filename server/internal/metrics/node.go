package metrics

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// walSyncs returns the registry's histogram of WAL syncs, and registers it on the first call. The node updates it, and [Metrics.Load] reads it.
func walSyncs(r prometheus.Registerer) prometheus.Observer {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "etcd_disk_wal_fsync_duration_seconds", Help: "Duration of a WAL append, including the fsync.", Buckets: ui.LatencyBounds,
	})
	var registered prometheus.AlreadyRegisteredError
	if err := r.Register(h); errors.As(err, &registered) {
		return registered.ExistingCollector.(prometheus.Histogram)
	} else if err != nil {
		panic(err)
	}
	return h
}

// NewNodeObserver registers the metrics that only the node can measure, and returns the callbacks that update them. errorText returns the
// text that a client receives for an error, and slowApply is --warning-apply-duration.
func NewNodeObserver(r prometheus.Registerer, errorText func(error) string, slowApply time.Duration) raftnode.Observer {
	applied, members, space := newApplyMetrics(r, slowApply), newMemberMetrics(r, errorText), newSpaceMetrics(r)
	snapshot := inSeconds(histogram(r, "etcd_disk_backend_snapshot_duration_seconds",
		"Time to create a snapshot for a follower or a client.", 0.01, 17))
	defragmenting := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "etcd_disk_defrag_inflight", Help: "1 while this member is defragmenting its state file (backend), otherwise 0.",
	})
	r.MustRegister(defragmenting)
	return raftnode.Observer{
		WALSync: inSeconds(walSyncs(r)),
		WALWrite: inSeconds(histogram(r, "etcd_disk_wal_write_duration_seconds",
			"Duration of a WAL append, excluding the fsync.", 0.001, 14)),
		DiskStall: inSeconds(histogram(r, "quorumkv_disk_stall_duration_seconds",
			"Duration of disk stalls (overdue WAL writes or commits of the state file), recorded when the stall ends.", 1, 12)),
		BackendCommit: inSeconds(histogram(r, "etcd_disk_backend_commit_duration_seconds",
			"Duration of a commit of the state file (backend).", 0.001, 14)),
		Defragmentation: inSeconds(histogram(r, "etcd_disk_backend_defrag_duration_seconds",
			"Duration of a defragmentation of the state file (backend), during which the member keeps serving.", 0.1, 13)),
		CompactionStep: inMilliseconds(histogram(r, "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
			"Time for which one compaction batch paused the applying of entries.", 1, 13)),
		Compaction: inMilliseconds(histogram(r, "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
			"Time from the first to the last batch of a compaction that removed revisions.", 100, 14)),

		Apply:            func(d time.Duration, _ []*raftpb.Entry, work *apply.Work) { applied.observe(d, work) },
		Defragmenting:    func(running bool) { defragmenting.Set(boolValue(running)) },
		Snapshot:         snapshot,
		Export:           snapshot,
		Changed:          members.changed,
		PromotionRefused: members.promotionRefused,
		Held:             members.writesHeld,
		Space:            space.observe,
	}
}

func inSeconds(o prometheus.Observer) func(time.Duration) {
	return func(d time.Duration) { o.Observe(d.Seconds()) }
}

func inMilliseconds(o prometheus.Observer) func(time.Duration) {
	return func(d time.Duration) { o.Observe(d.Seconds() * 1000) }
}
