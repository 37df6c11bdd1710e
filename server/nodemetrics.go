package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// nodeMetrics are the durations that only the node can measure. Names are etcd's where it has the same; alerts depend on
// them.
type nodeMetrics struct {
	walSync, backendCommit, snapshot, diskStall prometheus.Observer
	walWrite, compactionStep, compaction        prometheus.Observer
	applied                                     *applyMetrics
	members                                     *memberMetrics
	space                                       *spaceMetrics
}

func newNodeMetrics(r prometheus.Registerer) *nodeMetrics {
	return &nodeMetrics{
		walSync: histogram(r, "etcd_disk_wal_fsync_duration_seconds",
			"Time of one append to the write-ahead log, sync included.", 0.001, 14),
		walWrite: histogram(r, "etcd_disk_wal_write_duration_seconds",
			"Time of one append to the write-ahead log, without its sync.", 0.001, 14),
		compactionStep: histogram(r, "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
			"Time for which one slice of a compaction held up applies.", 1, 13),
		compaction: histogram(r, "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
			"Time from the first to the last slice of a compaction that removed revisions.", 100, 14),
		backendCommit: histogram(r, "etcd_disk_backend_commit_duration_seconds",
			"Time of one commit of the state file.", 0.001, 14),
		applied: newApplyMetrics(r),
		members: newMemberMetrics(r),
		space:   newSpaceMetrics(r),
		snapshot: histogram(r, "etcd_disk_backend_snapshot_duration_seconds",
			"Time to copy the state, for a follower or a client.", 0.01, 17),
		diskStall: histogram(r, "quorumkv_disk_stall_duration_seconds",
			"Time that a write to the log hung, once it was too long and is over.", 1, 12),
	}
}

func (m *nodeMetrics) observer() raftnode.Observer {
	return raftnode.Observer{
		WALSync:       func(d time.Duration) { m.walSync.Observe(d.Seconds()) },
		BackendCommit: func(d time.Duration) { m.backendCommit.Observe(d.Seconds()) },
		Apply:         func(d time.Duration, _ []*raftpb.Entry, work *apply.Work) { m.applied.observe(d, work) },
		DiskStall:     func(d time.Duration) { m.diskStall.Observe(d.Seconds()) },
		Snapshot:      func(d time.Duration) { m.snapshot.Observe(d.Seconds()) },
		Export:        func(d time.Duration) { m.snapshot.Observe(d.Seconds()) },

		WALWrite:       func(d time.Duration) { m.walWrite.Observe(d.Seconds()) },
		CompactionStep: func(d time.Duration) { m.compactionStep.Observe(d.Seconds() * 1000) },
		Compaction:     func(d time.Duration) { m.compaction.Observe(d.Seconds() * 1000) },

		Changed:          m.members.changed,
		PromotionRefused: m.members.promotionRefused,
		Held:             m.members.writesHeld,
		Space:            m.space.looked,
	}
}
