# Prometheus alert rules for QuorumKV. docs/alerts.md is their runbook.
#
# The rules group members into clusters by the labels job, namespace and cluster, of which the last two are optional. The name of the
# scrape job must contain quorumkv, because nothing else distinguishes up and the etcd_* metrics from another system's. The name of
# a job that scrapes a continuous backup must end in quorumkv-backup, and the name of a job that scrapes members must not.
#
# critical: clients are affected, or will be soon. warning: can wait until the next working day.

groups:
  # Availability and membership.
  - name: quorumkv-members
    rules:
      - alert: QuorumKVNoMetrics
        expr: absent(up{job=~".*quorumkv.*", job!~".*quorumkv-backup"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Prometheus has no QuorumKV targets.
          description: >-
            No scrape job with quorumkv in its name has a target, so the cluster is not monitored.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnometrics

      # If all members are down, etcd_server_has_leader has no series.
      - alert: QuorumKVNoLeader
        expr: |
          max by (job, namespace, cluster) (etcd_server_has_leader{job=~".*quorumkv.*"}) == 0
            or sum by (job, namespace, cluster) (up{job=~".*quorumkv.*", job!~".*quorumkv-backup"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster has no leader.
          description: >-
            No member of {{ or $labels.cluster $labels.job }} reports a leader, or none can be scraped. Writes fail without a leader.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnoleader

      - alert: QuorumKVMemberDown
        expr: up{job=~".*quorumkv.*", job!~".*quorumkv-backup"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is down.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} could not be scraped for 10 minutes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmemberdown

      # QuorumKVMemberDown covers the members that are down.
      - alert: QuorumKVMemberSilent
        expr: |
          max by (job, namespace, cluster) (quorumkv_members_silent)
            > sum by (job, namespace, cluster) (up{job=~".*quorumkv.*"} == bool 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The leader cannot reach a member that may be running.
          description: >-
            The leader of {{ or $labels.cluster $labels.job }} cannot reach {{ $value }} member(s). quorumctl member remove --dead lists
            them without removing them.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmembersilent

      # Only the leader exports the metric, so the range bridges leader changes.
      - alert: QuorumKVLinkBroken
        expr: max by (job, namespace, cluster) (max_over_time(quorumkv_links_broken[2m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member cannot connect to another member that is running.
          description: >-
            {{ or $labels.cluster $labels.job }} has {{ $value }} broken link(s). quorumctl status --links shows the blocked directions.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvlinkbroken

      # A cluster of one or two voters never tolerates a failure.
      - alert: QuorumKVNoVoterMayFail
        expr: |
          min by (job, namespace, cluster) (quorumkv_voters_margin) < 1
            and max by (job, namespace, cluster) (quorumkv_voters) > 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: One more voter failure would lose quorum.
          description: >-
            {{ or $labels.cluster $labels.job }} has no failure tolerance left. If another voter fails, writes stop.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnovotermayfail

      # Only the leader exports the metric, so the range bridges leader changes. A cluster in one zone has one series, and never survives
      # the loss of that zone. Prometheus renames the label to exported_zone if the target has its own label zone.
      - alert: QuorumKVZoneLossBreaksQuorum
        expr: |
          max by (job, namespace, cluster, zone) (
              label_replace(max_over_time(quorumkv_zone_loss_margin[5m]), "zone", "$1", "exported_zone", "(.+)")
            ) < 0
            and on (job, namespace, cluster)
            count by (job, namespace, cluster, instance) (max_over_time(quorumkv_zone_loss_margin[5m])) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The loss of one zone would lose quorum.
          description: >-
            If zone {{ $labels.zone }} fails, {{ or $labels.cluster $labels.job }} loses quorum and writes stop.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvzonelossbreaksquorum

      # The metric exists only with --exchange-dead-after.
      - alert: QuorumKVNoSpare
        expr: max by (job, namespace, cluster) (quorumkv_spares) < 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: No standby learner is available to replace a failed voter.
          description: >-
            {{ or $labels.cluster $labels.job }} has automatic replacement enabled (--exchange-dead-after), but has no standby learner.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnospare

      - alert: QuorumKVMemberChangeStuck
        expr: max by (job, namespace, cluster) (quorumkv_member_change_unsettled_seconds) > 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A membership change has not finished.
          description: >-
            A membership change in {{ or $labels.cluster $labels.job }} blocks further changes and may delay writes. quorumctl endpoint
            status shows which members it is waiting for.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmemberchangestuck

      - alert: QuorumKVMemberRestarts
        expr: changes(process_start_time_seconds{job=~".*quorumkv.*", job!~".*quorumkv-backup"}[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: A member restarts repeatedly.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has restarted {{ $value }} times in 30 minutes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmemberrestarts

  # Latency and errors.
  - name: quorumkv-speed
    rules:
      # A rolling restart of five members moves leadership five times at worst.
      - alert: QuorumKVManyElections
        expr: max by (job, namespace, cluster) (increase(etcd_server_leader_changes_seen_total{job=~".*quorumkv.*"}[30m])) > 6
        labels:
          severity: warning
        annotations:
          summary: The leader changes frequently.
          description: >-
            {{ or $labels.cluster $labels.job }} has had {{ $value | humanize }} leader changes in 30 minutes. Each election interrupts
            writes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmanyelections

      - alert: QuorumKVSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*quorumkv.*"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member's disk is slow.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has a 99th percentile WAL fsync latency of
            {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvslowdisk

      # The lag is measured in time, because a busy cluster writes thousands of entries between two scrapes.
      - alert: QuorumKVMemberBehind
        expr: |
          etcd_server_proposals_applied_total{job=~".*quorumkv.*"}
            < on (job, namespace, cluster) group_left
            max by (job, namespace, cluster) (etcd_server_proposals_applied_total{job=~".*quorumkv.*"} offset 5m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member lags behind.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has not applied writes that another member had applied 5
            minutes ago.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvmemberbehind

      # Client errors have other status codes. A redirect is no failure, because the client repeats the call on another member. The "or"
      # is for clusters of 0.3.0 and earlier, which do not count redirects.
      - alert: QuorumKVRequestsFail
        expr: |
          (
            sum by (job, namespace, cluster) (rate(grpc_server_handled_total{
              job=~".*quorumkv.*", grpc_type="unary",
              grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
            }[5m]))
            - sum by (job, namespace, cluster) (rate(quorumkv_unary_redirects_total{job=~".*quorumkv.*"}[5m])
              or 0 * grpc_server_handled_total{job=~".*quorumkv.*", grpc_type="unary", grpc_code="OK"})
          ) / (
            sum by (job, namespace, cluster) (rate(grpc_server_handled_total{job=~".*quorumkv.*", grpc_type="unary"}[5m]))
            - sum by (job, namespace, cluster) (rate(quorumkv_unary_redirects_total{job=~".*quorumkv.*"}[5m])
              or 0 * grpc_server_handled_total{job=~".*quorumkv.*", grpc_type="unary", grpc_code="OK"})
          ) > 0.05
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Client requests are failing.
          description: >-
            {{ $value | humanizePercentage }} of the requests to {{ or $labels.cluster $labels.job }} fail.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvrequestsfail

  # Disks.
  - name: quorumkv-disks
    rules:
      - alert: QuorumKVWritesRefused
        expr: max by (job, namespace, cluster, server_id, alarm_type) (etcd_debugging_server_alarms{job=~".*quorumkv.*"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An alarm is active.
          description: >-
            Member {{ $labels.server_id }} of {{ or $labels.cluster $labels.job }} has the alarm {{ $labels.alarm_type }}. The cluster
            rejects puts while a NOSPACE alarm is active.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvwritesrefused

      # Below twice the size of the ballast (the reserve), puts can be rejected.
      - alert: QuorumKVDiskNearlyFull
        expr: quorumkv_disk_free_bytes < 4 * quorumkv_disk_reserve_bytes
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member's disk is nearly full.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has {{ $value | humanize1024 }}B of free disk space. Below
            twice the size of the ballast file, the cluster rejects puts if the quorum needs this member, or if it leads and automatic
            leader placement is off.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvdisknearlyfull

      - alert: QuorumKVDiskHangs
        expr: quorumkv_disk_stalled_seconds > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A member's disk is stalled.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has been waiting {{ $value | humanizeDuration }} for a WAL
            write or a commit of the state file. Requests through this member may time out.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvdiskhangs

  # Data integrity and backups.
  - name: quorumkv-data
    rules:
      - alert: QuorumKVRepairWaits
        expr: quorumkv_damaged > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is waiting for repair.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has corrupt or missing data, and has not been able to
            repair it from its peers.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvrepairwaits

      # A repair at startup precedes the first scrape, so increase() misses it.
      - alert: QuorumKVDamageFound
        expr: |
          increase(quorumkv_repairs_total[1d]) > 0
            or sum without (part) (increase(quorumkv_scrub_damage_total{part!="wal-leftover"}[1d])) > 0
            or quorumkv_repairs_total > 0 and time() - process_start_time_seconds < 86400
        labels:
          severity: warning
        annotations:
          summary: A member found corruption in its files.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} found corruption within the last day. The repair is
            automatic, but the disk may be failing.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvdamagefound

      - alert: QuorumKVNotScrubbed
        expr: |
          increase(quorumkv_scrub_read_bytes_total[2d]) > 0
            unless increase(quorumkv_scrub_passes_total[2d]) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: A member cannot verify all of its files.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has been scrubbing for two days without completing a pass.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnotscrubbed

      - alert: QuorumKVHistoryDiverged
        expr: increase(quorumkv_history_diverged_total[1d]) > 0
        labels:
          severity: warning
        annotations:
          summary: A member's data diverged from the majority.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} had to rebuild its state, which differed from the
            majority's. The machine's memory may be faulty.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvhistorydiverged

      - alert: QuorumKVHistoriesDisputed
        expr: max by (job, namespace, cluster) (quorumkv_history_disputed) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Members have different data, and there is no majority.
          description: >-
            The history hashes of the members of {{ or $labels.cluster $labels.job }} differ. Clients may read different data from different
            members.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvhistoriesdisputed

      - alert: QuorumKVHistoriesUndecided
        expr: max by (job, namespace, cluster) (increase(quorumkv_history_checks_undecided_total[1h])) > 5
        labels:
          severity: warning
        annotations:
          summary: Corruption checks end without a result.
          description: >-
            The hash comparisons between the members of {{ or $labels.cluster $labels.job }} repeatedly fail to reach a majority.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvhistoriesundecided

      # Every kind of backup takes a snapshot once a day. Members count the snapshots that they send, whether or not those are stored.
      - alert: QuorumKVNoBackup
        expr: |
          sum by (job, namespace, cluster) (increase(grpc_server_handled_total{
              job=~".*quorumkv.*", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot", grpc_code="OK"
            }[26h])) == 0
            and max by (job, namespace, cluster) (up{job=~".*quorumkv.*"} offset 26h) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The cluster has no recent backup.
          description: >-
            No snapshot of {{ or $labels.cluster $labels.job }} has been taken for 26 hours.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvnobackup

  # Scheduled snapshots, from the metrics of node_exporter's systemd collector and of kube-state-metrics.
  - name: quorumkv-snapshots
    rules:
      # The range keeps the alert firing during the next attempt. Only a run that succeeds leaves the unit inactive.
      - alert: QuorumKVBackupTimerFails
        expr: |
          max without (state) (max_over_time(node_systemd_unit_state{name="quorumkv-snapshot.service", state="failed"}[1h])) == 1
            unless max without (state) (node_systemd_unit_state{name="quorumkv-snapshot.service", state="inactive"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A scheduled snapshot was not stored.
          description: >-
            The last run of quorumkv-snapshot.service on {{ $labels.instance }} has failed.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackuptimerfails

      # This also covers a job whose pod never starts, and a CronJob that has never succeeded and so has no time of success.
      - alert: QuorumKVBackupCronJobFails
        expr: |
          max by (cluster, namespace, cronjob) (
            kube_cronjob_status_last_schedule_time{cronjob=~".*(quorumkv|etcd).*-backup-.+"}
              unless kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
          )
        for: 45m
        labels:
          severity: warning
        annotations:
          summary: A scheduled snapshot was not stored.
          description: >-
            The CronJob {{ $labels.namespace }}/{{ $labels.cronjob }} has not succeeded since it was last scheduled.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackupcronjobfails

  # Continuous backups, from the metrics of quorumctl backup run --listen-metrics.
  - name: quorumkv-backup
    rules:
      - alert: QuorumKVBackupDown
        expr: up{job=~".*quorumkv-backup"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A backup process is down.
          description: >-
            The backup process {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} could not be scraped for 10 minutes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackupdown

      # A restarted process reports 0 until its first chain is complete, so the rule uses the highest recent value. The range is long
      # enough for QuorumKVBackupIncomplete to fire before this alert ends.
      - alert: QuorumKVBackupBehind
        expr: |
          time() - (max by (job, namespace, cluster) (max_over_time(quorumkv_backup_complete_timestamp_seconds[2h])) > 0) > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The continuous backup has fallen behind.
          description: >-
            The continuous backup of {{ or $labels.cluster $labels.job }} may lack the writes of the last {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackupbehind

      # The range bridges the failed scrapes of a process that restarts repeatedly.
      - alert: QuorumKVBackupIncomplete
        expr: max by (job, namespace, cluster) (max_over_time(quorumkv_backup_complete_timestamp_seconds[10m])) == 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The continuous backup has not completed its first snapshot.
          description: >-
            The continuous backup of {{ or $labels.cluster $labels.job }} has been trying to store its first snapshot for over an hour.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackupincomplete

      - alert: QuorumKVBackupSnapshotsFail
        expr: max by (job, namespace, cluster) (quorumkv_backup_failed_snapshots) > 0
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: The continuous backup cannot begin a new chain.
          description: >-
            The last {{ $value }} snapshots of the continuous backup of {{ or $labels.cluster $labels.job }} have failed.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvbackupsnapshotsfail

  # Limits and certificates.
  - name: quorumkv-limits
    rules:
      - alert: QuorumKVQuota
        expr: max by (job, namespace, cluster) (quorumkv_live_bytes / etcd_server_quota_backend_bytes) > 0.8
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The storage quota is over 80 % full.
          description: >-
            {{ or $labels.cluster $labels.job }} uses {{ $value | humanizePercentage }} of its storage quota.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvquota

      - alert: QuorumKVQuota
        expr: max by (job, namespace, cluster) (quorumkv_live_bytes / etcd_server_quota_backend_bytes) > 0.95
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The storage quota is over 95 % full.
          description: >-
            {{ or $labels.cluster $labels.job }} uses {{ $value | humanizePercentage }} of its storage quota. At 100 %, puts are rejected.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvquota

      # The member exports the notice period: 14 days, or a fifth of a short lifetime. Older versions do not, and get 14 days.
      - alert: QuorumKVCertificateEnds
        expr: |
          quorumkv_tls_not_after_seconds - time()
            < (quorumkv_tls_expiry_notice_seconds or 0 * quorumkv_tls_not_after_seconds + 14 * 86400)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: A certificate expires soon, or a CRL is overdue.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }}: {{ $labels.what }} ({{ $labels.side }}) expires in
            {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvcertificateends

      # The last seventh of the notice period: 2 of 14 days. An overdue CRL stays in force and fails no connection.
      - alert: QuorumKVCertificateEnds
        expr: |
          quorumkv_tls_not_after_seconds{what!="crl"} - time()
            < (quorumkv_tls_expiry_notice_seconds or 0 * quorumkv_tls_not_after_seconds + 14 * 86400) / 7
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A certificate is about to expire.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }}: {{ $labels.what }} ({{ $labels.side }}) expires in
            {{ $value | humanizeDuration }}. New TLS connections will then fail.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvcertificateends

      # QuorumKVCertificateEnds covers expiring certificates.
      - alert: QuorumKVFileProblem
        expr: |
          quorumkv_file_problems > 0
            unless on (job, namespace, cluster, instance) quorumkv_tls_not_after_seconds - time()
              < (quorumkv_tls_expiry_notice_seconds or 0 * quorumkv_tls_not_after_seconds + 14 * 86400)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A member cannot use a TLS file, a JWT key or its audit log.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has a problem with its {{ $labels.kind }}. quorumctl
            endpoint status describes it.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvfileproblem

      - alert: QuorumKVConnectionsNearLimit
        expr: quorumkv_connections / quorumkv_connections_limit > 0.9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is near its connection limit.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} uses {{ $value | humanizePercentage }} of its limit on
            {{ $labels.kind }} connections.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvconnectionsnearlimit

      - alert: QuorumKVClientsRefused
        expr: |
          increase(quorumkv_connections_refused_total[10m]) > 0
            or increase(quorumkv_calls_refused_total[10m]) > 0
            or increase(quorumkv_requests_refused_total[10m]) > 0
            or increase(quorumkv_answers_refused_total[10m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member rejects clients for lack of resources.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} rejects connections or requests, because it has reached
            its limit on open files or a memory budget.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvclientsrefused

      - alert: QuorumKVDrillFaults
        expr: max by (job, namespace, cluster, instance, kind) (quorumkv_drill_faults_active) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Faults injected by a drill are still active.
          description: >-
            Member {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has had injected faults for 30 minutes (kind:
            {{ $labels.kind }}).
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#quorumkvdrillfaults
