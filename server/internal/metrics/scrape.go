package metrics

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/raft/v3"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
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
	descHasLeader     = desc("etcd_server_has_leader", "Whether this member has a leader.")
	descIsLeader      = desc("etcd_server_is_leader", "Whether this member is the leader.")
	descIsLearner     = desc("etcd_server_is_learner", "Whether this member is a learner.")
	descLeaderChanges = desc("etcd_server_leader_changes_seen_total", "Total number of leader changes seen by this member.")
	descCommitted     = desc("etcd_server_proposals_committed_total", "Index of the last committed entry.")
	descApplied       = desc("etcd_server_proposals_applied_total", "Index of the last applied entry.")
	descPending       = desc("etcd_server_proposals_pending", "Number of writes waiting for a response.")
	descFailed        = desc("etcd_server_proposals_failed_total", "Total number of writes that were rejected or timed out.")
	descSlowReads     = desc("etcd_server_slow_read_indexes_total", "Total number of read index requests that had to be retried.")
	descQuota         = desc("etcd_server_quota_backend_bytes", "Storage quota in bytes.")
	descVersion       = desc("etcd_server_version", "Version of the etcd API that this member implements.", "server_version")
	descGoVersion     = desc("etcd_server_go_version", "Version of Go that built this program.", "server_go_version")
	descCluster       = desc("etcd_cluster_version", "Cluster version, as an etcd version.", "cluster_version")
	descID            = desc("etcd_server_id", "Member ID in hexadecimal.", "server_id")

	descSize     = desc("etcd_mvcc_db_total_size_in_bytes", "Size of the state file (backend) in bytes.")
	descInUse    = desc("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the state file (backend) that are in use.")
	descLive     = desc("quorumkv_live_bytes", "Size in bytes of the live data before compression, to which the quota applies. The same on all members.")
	descKeys     = desc("etcd_debugging_mvcc_keys_total", "Keys in the store.")
	descRevision = desc("etcd_debugging_mvcc_current_revision", "Revision of the store.")
	descCompact  = desc("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.")

	descCompression = desc("quorumkv_compression_enabled", "Whether the cluster compresses large values: 1 or 0.")

	descCompacted      = desc("etcd_debugging_mvcc_db_compaction_keys_total", "Total number of key revisions removed by compaction.")
	descBacklogRows    = desc("quorumkv_compaction_backlog_revisions", "Number of compacted key revisions that are not yet removed.")
	descBacklogBytes   = desc("quorumkv_compaction_backlog_bytes", "Size in bytes of the compacted key revisions that are not yet removed.")
	descLastCompaction = desc("etcd_debugging_mvcc_db_compaction_last", "Unix time of the last compaction that removed revisions, "+
		"or 0 if there was none.")

	descWatchers     = desc("etcd_debugging_mvcc_watcher_total", "Number of watchers on this member.")
	descSlowWatchers = desc("etcd_debugging_mvcc_slow_watcher_total", "Number of slow watchers, whose events are read from disk.")
	descAuthRevision = desc("etcd_debugging_auth_revision", "Current revision of the authentication data (users and roles).")
	descPutBytes     = desc("etcd_debugging_mvcc_total_put_size_in_bytes", "Total size in bytes of the keys and values of the puts "+
		"applied by this member.")
	descLeasesGranted = desc("etcd_debugging_lease_granted_total", "Total number of granted leases seen by this member.")
	descLeasesRevoked = desc("etcd_debugging_lease_revoked_total", "Total number of revoked or expired leases seen by this member.")
	descRanges        = desc("etcd_mvcc_range_total", "Total number of range reads by this member, "+
		"for clients and while applying Raft entries.")
	descPuts       = desc("etcd_mvcc_put_total", "Puts that this member applied.")
	descDeletes    = desc("etcd_mvcc_delete_total", "Deletions that this member applied.")
	descTxns       = desc("etcd_mvcc_txn_total", "Total number of transactions with more than one operation applied by this member.")
	descOpenReads  = desc("etcd_mvcc_db_open_read_transactions", "Number of open read transactions on the state file (backend).")
	descLogBytes   = desc("etcd_disk_wal_write_bytes_total", "Total number of bytes written to the WAL.")
	descInstalling = desc("etcd_server_snapshot_apply_in_progress_total", "1 while this member is installing a snapshot from another "+
		"member, otherwise 0.")
	descLeasesExpired = desc("etcd_debugging_server_lease_expired_total", "Total number of leases that expired while this "+
		"member was the leader.")

	descAlarms     = desc("etcd_debugging_server_alarms", "Active alarms: 1 for each member and alarm type.", "server_id", "alarm_type")
	descDiskStalls = desc("quorumkv_disk_stalls_total", "Total number of disk stalls (overdue WAL writes or commits of the state file).")
	descDiskStall  = desc("quorumkv_disk_stalled_seconds", "Duration of the current disk stall in seconds, or 0 if there is none.")
	descDamaged    = desc("quorumkv_damaged", "1 while this member has corrupt or missing data on disk, otherwise 0. "+
		"Endpoint status has the details.")
	descInstalled = desc("quorumkv_snapshots_installed_total", "Total number of snapshots installed from other members.")
	descChecks    = desc("quorumkv_history_checks_total", "Total number of corruption checks in which a majority of the members "+
		"reported the same history hash.")
	descUndecided = desc("quorumkv_history_checks_undecided_total", "Total number of inconclusive corruption checks.")
	descDiverged  = desc("quorumkv_history_diverged_total", "Total number of times that this member's history hash differed "+
		"from the majority hash.")
	descDisputed = desc("quorumkv_history_disputed", "1 while the members' history hashes differ and none has a majority, "+
		"otherwise 0. Endpoint status has the details.")
	descRepairs = desc("quorumkv_repairs_total", "Total number of repairs of corrupt files.")

	descScrubPasses = desc("quorumkv_scrub_passes_total", "Total number of complete scrubber passes over all data files.")
	descScrubLast   = desc("quorumkv_scrub_last_pass_timestamp_seconds", "Unix time at which the last complete scrubber pass ended, "+
		"or 0 if there was none since startup.")
	descScrubBytes  = desc("quorumkv_scrub_read_bytes_total", "Total number of bytes read by the scrubber.")
	descScrubPass   = desc("quorumkv_scrub_pass_bytes", "Bytes read by the current scrubber pass, or 0 between passes.")
	descScrubDamage = desc("quorumkv_scrub_damage_total", "Total number of corruptions found by the scrubber, "+
		"by part of the data directory.", "part")

	descObstacle = desc("quorumkv_unavailable", "Whether the member cannot complete writes for this reason. At most one reason is 1.", "reason")

	descVoters = desc("quorumkv_voters", "Number of voting members.")
	descSilent = desc("quorumkv_members_silent", "Number of members that the leader cannot reach. Exported by the leader only.")
	descSpares = desc("quorumkv_spares", "Number of standby learners that the leader can reach. Exported by the leader only, "+
		"and only with --exchange-dead-after.")
	descUnsettled = desc("quorumkv_member_change_unsettled_seconds", "Time in seconds for which a membership change has been pending, "+
		"or 0 if there is none.")

	descFDUsed  = desc("os_fd_used", "File descriptors in use.")
	descFDLimit = desc("os_fd_limit", "Maximum number of open file descriptors.")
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
		descObstacle, descVoters, descSilent, descSpares, descUnsettled, descLive, descCompression,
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
	for o := peerpb.Obstacle_NOT_READY; o <= peerpb.Obstacle_NOT_FORWARDING; o++ {
		if o == peerpb.Obstacle_FORKED { // only heartbeats carry it
			continue
		}
		value := 0.0
		if status.Obstacle == o {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(descObstacle, prometheus.GaugeValue, value, strings.ToLower(o.String()))
	}
	gauge(descVoters, float64(status.Voters))
	if status.Hearing != nil {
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
	gauge(descSize, float64(status.FileBytes))
	gauge(descInUse, float64(status.FileBytesInUse))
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
		gauge(descCompression, boolValue(v.Compresses()))
		gauge(descKeys, float64(v.KV.Keys()))
		gauge(descRevision, float64(v.KV.Revision()))
		gauge(descCompact, float64(v.KV.CompactRevision()))
	}
	if used, limit, ok := fileDescriptors(); ok {
		gauge(descFDUsed, float64(used))
		gauge(descFDLimit, float64(limit))
	}
}

func silent(h *raftnode.Hearing, member uint64) bool {
	return slices.ContainsFunc(h.Silent, func(s raftnode.Silence) bool { return s.Member == member })
}

// spares counts the standby learners that the leader can reach.
func spares(v *apply.View, h *raftnode.Hearing) (n int) {
	for _, m := range v.Members {
		seat, _ := v.Roster.Seat(m.ID)
		if m.Learner && seat.Aim == apply.AimSpare && !silent(h, m.ID) {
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
