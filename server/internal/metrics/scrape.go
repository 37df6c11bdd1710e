package metrics

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/raft/v3"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// statusCollector exports what the node knows anyway, so that nothing is counted twice. It reads one Status and one view for each scrape.
type statusCollector struct {
	Config
	ranges *atomic.Uint64 // Metrics.Ranges
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	descHasLeader     = desc("etcd_server_has_leader", "Whether this member knows a leader.")
	descIsLeader      = desc("etcd_server_is_leader", "Whether this member is the leader.")
	descIsLearner     = desc("etcd_server_is_learner", "Whether this member is a learner.")
	descLeaderChanges = desc("etcd_server_leader_changes_seen_total", "Changes of the leader that this member saw.")
	descCommitted     = desc("etcd_server_proposals_committed_total", "Index of the last committed entry.")
	descApplied       = desc("etcd_server_proposals_applied_total", "Index of the last applied entry.")
	descPending       = desc("etcd_server_proposals_pending", "Writes that wait for their answer.")
	descFailed        = desc("etcd_server_proposals_failed_total", "Writes that were refused or timed out.")
	descSlowReads     = desc("etcd_server_slow_read_indexes_total", "Read index rounds that had to be repeated.")
	descQuota         = desc("etcd_server_quota_backend_bytes", "Limit of the store's size.")
	descVersion       = desc("etcd_server_version", "Version of etcd whose API is served.", "server_version")
	descGoVersion     = desc("etcd_server_go_version", "Version of Go that built this program.", "server_go_version")
	descCluster       = desc("etcd_cluster_version", "Version of etcd that the cluster's data is of.", "cluster_version")
	descID            = desc("etcd_server_id", "Member id, in hexadecimal.", "server_id")

	descSize     = desc("etcd_mvcc_db_total_size_in_bytes", "Size of the store's file.")
	descInUse    = desc("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the store's file that hold data.")
	descLive     = desc("quorumkv_live_bytes", "Size of the live data, which the quota limits; the same on all members.")
	descKeys     = desc("etcd_debugging_mvcc_keys_total", "Keys in the store.")
	descRevision = desc("etcd_debugging_mvcc_current_revision", "Revision of the store.")
	descCompact  = desc("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.")

	descCompacted      = desc("etcd_debugging_mvcc_db_compaction_keys_total", "Revisions of keys that compactions removed.")
	descBacklogRows    = desc("quorumkv_compaction_backlog_revisions", "Revisions of keys that are compacted and wait for removal.")
	descBacklogBytes   = desc("quorumkv_compaction_backlog_bytes", "Size of the revisions that are compacted and wait for removal.")
	descLastCompaction = desc("etcd_debugging_mvcc_db_compaction_last", "When a compaction last removed any, in Unix time; 0: not yet.")

	descWatchers      = desc("etcd_debugging_mvcc_watcher_total", "Watchers that are open on this member.")
	descSlowWatchers  = desc("etcd_debugging_mvcc_slow_watcher_total", "Watchers that are so far behind that their events are read from disk.")
	descAuthRevision  = desc("etcd_debugging_auth_revision", "Revision of the users and roles.")
	descPutBytes      = desc("etcd_debugging_mvcc_total_put_size_in_bytes", "Bytes of the keys and values of the puts that this member applied.")
	descLeasesGranted = desc("etcd_debugging_lease_granted_total", "Leases that were granted, as this member saw it.")
	descLeasesRevoked = desc("etcd_debugging_lease_revoked_total", "Leases that were revoked or expired, as this member saw it.")
	descRanges        = desc("etcd_mvcc_range_total", "Ranges that this member read, for clients and for the log.")
	descPuts          = desc("etcd_mvcc_put_total", "Puts that this member applied.")
	descDeletes       = desc("etcd_mvcc_delete_total", "Deletions that this member applied.")
	descTxns          = desc("etcd_mvcc_txn_total", "Transactions of several operations that this member applied.")
	descOpenReads     = desc("etcd_mvcc_db_open_read_transactions", "Read transactions that are open in the store's file.")
	descLogBytes      = desc("etcd_disk_wal_write_bytes_total", "Bytes written to the write-ahead log.")
	descInstalling    = desc("etcd_server_snapshot_apply_in_progress_total", "1 while a snapshot of another member takes the place of the state.")
	descLeasesExpired = desc("etcd_debugging_server_lease_expired_total", "Leases that this member let expire as the leader.")

	descAlarms     = desc("etcd_debugging_server_alarms", "Alarms that are raised: 1 for each.", "server_id", "alarm_type")
	descDiskStalls = desc("quorumkv_disk_stalls_total", "Times that a write to the log hung for too long.")
	descDiskStall  = desc("quorumkv_disk_stalled_seconds", "How long a write to the log has been hanging; 0: it does not.")
	descDamaged    = desc("quorumkv_damaged", "1 while this member lacks data that its disk lost; Status says which.")
	descInstalled  = desc("quorumkv_snapshots_installed_total", "Times that the state was replaced by a snapshot of another member.")
	descChecks     = desc("quorumkv_history_checks_total", "Comparisons of the members' histories that came to a verdict.")
	descUndecided  = desc("quorumkv_history_checks_undecided_total", "Comparisons of the members' histories without a verdict.")
	descDiverged   = desc("quorumkv_history_diverged_total", "Times that this member's history was found to differ from the majority's.")
	descDisputed   = desc("quorumkv_history_disputed", "1 while members differ and no majority tells which is right; Status says how.")
	descRepairs    = desc("quorumkv_repairs_total", "Times that a file was made whole again.")

	descScrubPasses = desc("quorumkv_scrub_passes_total", "Times that the scrubber has read all files, leaving nothing out.")
	descScrubLast   = desc("quorumkv_scrub_last_pass_timestamp_seconds", "When the last such pass ended; 0: none has since the start.")
	descScrubBytes  = desc("quorumkv_scrub_read_bytes_total", "Bytes that the scrubber has read.")
	descScrubPass   = desc("quorumkv_scrub_pass_bytes", "Bytes read by the pass under way; 0 between two.")
	descScrubDamage = desc("quorumkv_scrub_damage_total", "Damage that the scrubber has found, by where it was.", "part")

	descVoters    = desc("quorumkv_voters", "Members that vote.")
	descMargin    = desc("quorumkv_voters_margin", "Voters that may fail before writes stop, by what the leader hears; from the leader only.")
	descSilent    = desc("quorumkv_members_silent", "Members that the leader does not hear; from the leader only.")
	descSpares    = desc("quorumkv_spares", "Spares that the leader hears; from a leader that exchanges dead voters only.")
	descUnsettled = desc("quorumkv_member_change_unsettled_seconds", "How long a change of members has not been settled; 0: there is none.")

	descFDUsed  = desc("os_fd_used", "File descriptors in use.")
	descFDLimit = desc("os_fd_limit", "Limit of file descriptors.")
)

// Describe names every metric that Collect may send.
func (s statusCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descHasLeader, descIsLeader, descIsLearner, descLeaderChanges, descCommitted, descApplied, descPending,
		descFailed, descSlowReads, descQuota, descVersion, descGoVersion, descCluster, descID,
		descSize, descInUse, descKeys, descRevision, descCompact, descWatchers, descFDUsed, descFDLimit,
		descRanges, descPuts, descDeletes, descTxns, descOpenReads, descLogBytes, descInstalling,
		descCompacted, descLastCompaction, descBacklogRows, descBacklogBytes, descSlowWatchers, descAuthRevision, descPutBytes,
		descLeasesGranted, descLeasesRevoked, descLeasesExpired, descDiskStalls, descDiskStall, descAlarms,
		descDamaged, descRepairs, descInstalled, descChecks, descUndecided, descDiverged, descDisputed,
		descScrubPasses, descScrubLast, descScrubBytes, descScrubPass, descScrubDamage,
		descVoters, descMargin, descSilent, descSpares, descUnsettled, descLive,
	} {
		ch <- d
	}
}

// Collect reads the node. Metric types follow etcd, so some metrics whose names end in _total are gauges.
func (s statusCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	count := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	status := s.Node.Status()
	gauge(descHasLeader, boolValue(status.Leader != 0))
	gauge(descIsLeader, boolValue(status.Role == raft.StateLeader))
	gauge(descIsLearner, boolValue(status.Learner))
	count(descLeaderChanges, status.LeaderChanges)
	gauge(descCommitted, float64(status.Commit))
	gauge(descApplied, float64(status.Applied))
	gauge(descPending, float64(status.Pending))
	count(descFailed, status.ProposalsFailed)
	count(descSlowReads, status.SlowReadIndexes)
	count(descRanges, status.Operations.Ranges+s.ranges.Load())
	count(descPuts, status.Operations.Puts)
	gauge(descPutBytes, float64(status.Operations.PutBytes))
	count(descDeletes, status.Operations.Deletes)
	count(descTxns, status.Operations.Txns)
	count(descCompacted, status.RowsCompacted)
	gauge(descLastCompaction, float64(status.LastCompaction))
	gauge(descBacklogRows, float64(status.CompactionRows))
	gauge(descBacklogBytes, float64(status.CompactionBytes))
	count(descLeasesGranted, status.Leases.Granted)
	count(descLeasesRevoked, status.Leases.Revoked)
	count(descLeasesExpired, status.Leases.Expired)
	count(descDiskStalls, status.DiskStalls)
	gauge(descDiskStall, status.DiskStall.Seconds())
	gauge(descLogBytes, float64(status.LogBytes))
	gauge(descInstalling, boolValue(status.Installing))
	gauge(descDamaged, boolValue(status.Damage != ""))
	count(descRepairs, status.Repairs)
	count(descInstalled, status.SnapshotsInstalled)
	count(descChecks, status.HistoryChecks)
	count(descUndecided, status.HistoryChecksUndecided)
	count(descDiverged, status.HistoriesDiverged)
	gauge(descDisputed, boolValue(status.Dispute != ""))
	count(descScrubPasses, status.Scrub.Passes)
	gauge(descScrubLast, float64(status.Scrub.LastPass))
	count(descScrubBytes, status.Scrub.Bytes)
	gauge(descScrubPass, float64(status.Scrub.PassBytes))
	count(descScrubDamage, status.Scrub.Identity, "identity")
	count(descScrubDamage, status.Scrub.HardState, "hardstate")
	count(descScrubDamage, status.Scrub.Log, "wal")
	count(descScrubDamage, status.Scrub.Leftovers, "wal-leftover")
	count(descScrubDamage, status.Scrub.State, "state")
	gauge(descVoters, float64(status.Voters))
	if status.Hearing != nil {
		gauge(descMargin, float64(status.Hearing.Margin))
		gauge(descSilent, float64(len(status.Hearing.Silent)))
	}
	gauge(descUnsettled, status.Unsettled.Seconds())
	gauge(descQuota, float64(s.QuotaBytes))
	gauge(descVersion, 1, version.Version)
	gauge(descGoVersion, 1, runtime.Version())
	gauge(descCluster, 1, version.Cluster(s.DataVersion))
	gauge(descID, 1, strconv.FormatUint(s.MemberID, 16))

	gauge(descWatchers, float64(status.Watchers))
	gauge(descSlowWatchers, float64(status.SlowWatchers))
	total, inUse := s.Sizes()
	gauge(descSize, float64(total))
	gauge(descInUse, float64(inUse))
	if v := s.Node.View(); v != nil {
		if s.ExchangesDead && status.Hearing != nil {
			gauge(descSpares, float64(spares(v, status.Hearing)))
		}
		for _, a := range v.Alarms {
			gauge(descAlarms, 1, strconv.FormatUint(a.Member, 16), a.Type.String())
		}
		gauge(descOpenReads, float64(v.KV.OpenReads()))
		gauge(descAuthRevision, float64(v.Auth.Revision))
		gauge(descLive, float64(v.KV.LiveBytes()))
		gauge(descKeys, float64(v.KV.Keys()))
		gauge(descRevision, float64(v.KV.Revision()))
		gauge(descCompact, float64(v.KV.CompactRevision()))
	}
	if used, limit, ok := fileDescriptors(); ok {
		gauge(descFDUsed, float64(used))
		gauge(descFDLimit, float64(limit))
	}
}

// spares counts the standby learners that the leader can reach.
func spares(v *apply.View, h *raftnode.Hearing) (n int) {
	for _, m := range v.Members {
		seat, _ := v.Roster.Seat(m.ID)
		silent := slices.ContainsFunc(h.Silent, func(s raftnode.Silence) bool { return s.Member == m.ID })
		if m.Learner && seat.Aim == apply.AimSpare && !silent {
			n++
		}
	}
	return n
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// fileDescriptors returns the number of open files and their limit. It needs /proc.
func fileDescriptors() (used int, limit uint64, ok bool) {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0, 0, false
	}
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return 0, 0, false
	}
	return len(open), uint64(r.Cur), true // r.Cur is signed on FreeBSD
}
