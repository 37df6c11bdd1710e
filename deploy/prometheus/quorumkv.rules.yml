# Alerts for QuorumKV, for Prometheus and whatever takes its rules.
#
# The members of one cluster share the labels job, namespace and cluster; those that are not set do not matter. The name of the scrape
# job contains quorumkv: up and etcd's metrics say nothing else of whose they are.
#
# critical: clients are affected, or will be within hours. warning: the next morning will do.

groups:
  # Members, and who leads them.
  - name: quorumkv-members
    rules:
      - alert: QuorumKVNoMetrics
        expr: absent(up{job=~".*quorumkv.*"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Prometheus does not watch any member of QuorumKV.
          description: >-
            No scrape job with quorumkv in its name has a target. The other alerts cannot fire.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#metrics-and-alerts

      # Members that are all down say nothing.
      - alert: QuorumKVNoLeader
        expr: |
          max by (job, namespace, cluster) (etcd_server_has_leader{job=~".*quorumkv.*"}) == 0
            or sum by (job, namespace, cluster) (up{job=~".*quorumkv.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A cluster has no leader.
          description: >-
            No member of {{ or $labels.cluster $labels.job }} knows a leader, so nothing can be written.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#loss-of-quorum

      - alert: QuorumKVMemberDown
        expr: up{job=~".*quorumkv.*"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is down.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has not answered for 10 minutes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-member-does-not-start

      # Members that are down have an alert of their own.
      - alert: QuorumKVMemberSilent
        expr: |
          max by (job, namespace, cluster) (quorumkv_members_silent)
            > sum by (job, namespace, cluster) (up{job=~".*quorumkv.*"} == bool 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A leader does not hear a member that may be up.
          description: >-
            The leader of {{ or $labels.cluster $labels.job }} does not hear {{ $value }} members. quorumctl member remove --dead lists
            them, and removes nobody.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#more-or-other-members

      # One or two voters never have one to spare.
      - alert: QuorumKVNoVoterMayFail
        expr: |
          min by (job, namespace, cluster) (quorumkv_voters_margin) < 1
            and max by (job, namespace, cluster) (quorumkv_voters) > 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: If one more voter fails, a cluster stops.
          description: >-
            Too few voters of {{ or $labels.cluster $labels.job }} are well: without any one of them, nothing can be written.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#more-or-other-members

      # The metric is there only where dead voters are exchanged.
      - alert: QuorumKVNoSpare
        expr: max by (job, namespace, cluster) (quorumkv_spares) < 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: No spare could replace a dead voter.
          description: >-
            {{ or $labels.cluster $labels.job }} exchanges dead voters by itself (--exchange-dead-after), but has no spare.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#more-or-other-members

      - alert: QuorumKVMemberChangeStuck
        expr: max by (job, namespace, cluster) (quorumkv_member_change_unsettled_seconds) > 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A change of members does not come to its end.
          description: >-
            Members of {{ or $labels.cluster $labels.job }} cannot change, and writes may wait. quorumctl endpoint status names who is
            waited for.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#more-or-other-members

      - alert: QuorumKVMemberRestarts
        expr: changes(process_start_time_seconds{job=~".*quorumkv.*"}[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: A member starts again and again.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} was started {{ $value }} times in 30 minutes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-member-does-not-start

  # What makes writes slow.
  - name: quorumkv-speed
    rules:
      # A rolling restart of five members moves leadership five times at worst.
      - alert: QuorumKVManyElections
        expr: max by (job, namespace, cluster) (increase(etcd_server_leader_changes_seen_total{job=~".*quorumkv.*"}[30m])) > 6
        labels:
          severity: warning
        annotations:
          summary: A cluster elects leaders again and again.
          description: >-
            {{ or $labels.cluster $labels.job }} has had {{ $value | humanize }} leaders in 30 minutes. Each election interrupts writes.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#slow-members

      - alert: QuorumKVSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*quorumkv.*"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of a member is slow.
          description: >-
            One of 100 writes to the log of {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} takes
            {{ $value | humanizeDuration }} or longer.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#slow-members

      # In minutes, as a busy cluster writes thousands of entries between two scrapes.
      - alert: QuorumKVMemberBehind
        expr: |
          etcd_server_proposals_applied_total{job=~".*quorumkv.*"}
            < on (job, namespace, cluster) group_left
            max by (job, namespace, cluster) (etcd_server_proposals_applied_total{job=~".*quorumkv.*"} offset 5m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is behind.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} lacks writes that others had 5 minutes ago.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#slow-members

      # What clients do wrong has other codes.
      - alert: QuorumKVRequestsFail
        expr: |
          sum by (job, namespace, cluster) (rate(grpc_server_handled_total{
              job=~".*quorumkv.*", grpc_type="unary",
              grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
            }[5m]))
            / sum by (job, namespace, cluster) (rate(grpc_server_handled_total{job=~".*quorumkv.*", grpc_type="unary"}[5m]))
            > 0.05
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Requests of clients fail.
          description: >-
            {{ $value | humanizePercentage }} of all requests to {{ or $labels.cluster $labels.job }} fail.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#health

  # Space, and disks that hang.
  - name: quorumkv-disks
    rules:
      - alert: QuorumKVWritesRefused
        expr: max by (job, namespace, cluster, server_id, alarm_type) (etcd_debugging_server_alarms{job=~".*quorumkv.*"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'An alarm is raised: puts are refused.'
          description: >-
            {{ or $labels.cluster $labels.job }} refuses puts, since member {{ $labels.server_id }} has the alarm
            {{ $labels.alarm_type }}.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-full-disk

      # Below twice the reserve, writes are refused.
      - alert: QuorumKVDiskNearlyFull
        expr: quorumkv_disk_free_bytes < 4 * quorumkv_disk_reserve_bytes
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of a member is nearly full.
          description: >-
            {{ $value | humanize1024 }}B are free on the disk of {{ $labels.instance }}. With less still,
            {{ or $labels.cluster $labels.job }} refuses puts.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-full-disk

      - alert: QuorumKVDiskHangs
        expr: quorumkv_disk_stalled_seconds > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of a member hangs.
          description: >-
            A write to the log of {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has been hanging for
            {{ $value | humanizeDuration }}. Requests through this member time out.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-disk-that-hangs

  # Damage, and what is done against it.
  - name: quorumkv-data
    rules:
      - alert: QuorumKVRepairWaits
        expr: quorumkv_damaged > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member waits for its repair.
          description: >-
            The disk of {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has lost data, and the other members have not
            replaced it yet.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-member-is-repaired

      # A start repairs before the first scrape, where increase sees nothing.
      - alert: QuorumKVDamageFound
        expr: |
          increase(quorumkv_repairs_total[1d]) > 0
            or sum without (part) (increase(quorumkv_scrub_damage_total{part!="wal-leftover"}[1d])) > 0
            or quorumkv_repairs_total > 0 and time() - process_start_time_seconds < 86400
        labels:
          severity: warning
        annotations:
          summary: Files of a member were damaged.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has found damage in its files in the last day, and repairs it
            by itself. Its disk may be failing.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-member-looks-for-damage

      - alert: QuorumKVNotScrubbed
        expr: |
          increase(quorumkv_scrub_read_bytes_total[2d]) > 0
            unless increase(quorumkv_scrub_passes_total[2d]) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: A member cannot read all of its files.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has looked for damage for two days without coming to an end.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#a-member-looks-for-damage

      - alert: QuorumKVHistoryDiverged
        expr: increase(quorumkv_history_diverged_total[1d]) > 0
        labels:
          severity: warning
        annotations:
          summary: The data of a member differed from the others'.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has replaced its state, which differed from the majority's.
            Its memory may be failing.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#members-are-compared

      - alert: QuorumKVHistoriesDisputed
        expr: max by (job, namespace, cluster) (quorumkv_history_disputed) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Members differ, and no majority says which is right.
          description: >-
            Members of {{ or $labels.cluster $labels.job }} have different data, and clients may read either.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#members-are-compared

      - alert: QuorumKVHistoriesUndecided
        expr: max by (job, namespace, cluster) (increase(quorumkv_history_checks_undecided_total[1h])) > 5
        labels:
          severity: warning
        annotations:
          summary: Members cannot be compared.
          description: >-
            Comparisons of the members of {{ or $labels.cluster $labels.job }} come to no verdict.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#members-are-compared

      # Every kind of backup takes a snapshot once a day.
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
          summary: A cluster has no backup of the last day.
          description: >-
            Nobody has taken a snapshot of {{ or $labels.cluster $labels.job }} for 26 hours.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#backups

  # What ends one day.
  - name: quorumkv-limits
    rules:
      - alert: QuorumKVQuota
        expr: max by (job, namespace, cluster) (quorumkv_live_bytes / etcd_server_quota_backend_bytes) > 0.8
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The quota is nearly reached.
          description: >-
            {{ $value | humanizePercentage }} of the quota of {{ or $labels.cluster $labels.job }} are in use.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#compaction

      - alert: QuorumKVQuota
        expr: max by (job, namespace, cluster) (quorumkv_live_bytes / etcd_server_quota_backend_bytes) > 0.95
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The quota is reached: puts are refused soon.'
          description: >-
            {{ $value | humanizePercentage }} of the quota of {{ or $labels.cluster $labels.job }} are in use. Beyond it, puts are
            refused.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#compaction

      # The member says how early to warn: 14 days, or a fifth of a short lifetime. For older builds it is always 14 days.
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
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }}: {{ $labels.what }} ({{ $labels.side }}) ends in
            {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#certificates

      # The last seventh of that time: 2 of 14 days. An overdue CRL stays in force and fails no connection.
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
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }}: {{ $labels.what }} ({{ $labels.side }}) ends in
            {{ $value | humanizeDuration }}. Then connections fail.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#certificates

      # Certificates that end have an alert of their own.
      - alert: QuorumKVFileProblem
        expr: |
          quorumkv_file_problems > 0
            unless on (job, namespace, cluster, instance) quorumkv_tls_not_after_seconds - time()
              < (quorumkv_tls_expiry_notice_seconds or 0 * quorumkv_tls_not_after_seconds + 14 * 86400)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A member cannot use one of its files.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has a problem with its {{ $labels.kind }}. quorumctl endpoint
            status says which.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#health

      - alert: QuorumKVConnectionsNearLimit
        expr: quorumkv_connections / quorumkv_connections_limit > 0.9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member refuses connections soon.
          description: >-
            {{ $value | humanizePercentage }} of the connections that {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} may
            have are open (kind: {{ $labels.kind }}).
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#clients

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
          summary: A member has no room for some clients.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} refuses connections or requests, as its open files or its
            memory are not enough.
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#clients

      - alert: QuorumKVDrillFaults
        expr: max by (job, namespace, cluster, instance, kind) (quorumkv_drill_faults_active) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The faults of a drill are still set.
          description: >-
            {{ $labels.instance }} of {{ or $labels.cluster $labels.job }} has had faults of a drill for 30 minutes (kind:
            {{ $labels.kind }}).
          runbook_url: https://github.com/quorumkv/quorumkv/blob/main/docs/operations.md#health
