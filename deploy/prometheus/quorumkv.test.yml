# Tests of the alerts, for promtool test rules. In each test, only the named alert fires, and not for the cluster "good".

rule_files: [quorumkv.rules.yml]
evaluation_interval: 1m

tests:
  # A target of another job does not count.
  - name: QuorumKVNoMetrics
    interval: 1m
    input_series:
      - series: up{job="etcd", instance="a"}
        values: 1x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVNoMetrics"}', value: 1}

  # A partitioned member has no leader, but the others do. Members that are down export no metrics.
  - name: QuorumKVNoLeader
    interval: 1m
    input_series:
      - series: etcd_server_has_leader{job="quorumkv", cluster="bad", instance="a"}
        values: 0x9
      - series: etcd_server_has_leader{job="quorumkv", cluster="bad", instance="b"}
        values: 0x9
      - series: up{job="quorumkv", cluster="bad", instance="a"}
        values: 1x9
      - series: up{job="quorumkv", cluster="bad", instance="b"}
        values: 1x9
      - series: up{job="quorumkv", cluster="gone", instance="a"}
        values: 0x9
      - series: up{job="quorumkv", cluster="gone", instance="b"}
        values: 0x9
      - series: etcd_server_has_leader{job="quorumkv", cluster="good", instance="a"}
        values: 0x9
      - series: etcd_server_has_leader{job="quorumkv", cluster="good", instance="b"}
        values: 1x9
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1x9
      - series: up{job="quorumkv", cluster="good", instance="b"}
        values: 1x9
    promql_expr_test:
      - expr: &firing count by (alertname, cluster) (ALERTS{alertstate="firing", alertname!="QuorumKVNoMetrics"})
        eval_time: 30s
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="QuorumKVNoLeader", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVNoLeader", cluster="gone"}', value: 1}

  - name: QuorumKVMemberDown
    interval: 1m
    input_series:
      - series: up{job="quorumkv", cluster="bad", instance="a"}
        values: 1 0x20
      - series: up{job="quorumkv", cluster="bad", instance="b"}
        values: 1x20
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1 0x6 1x20
      - series: up{job="quorumkv", cluster="good", instance="b"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="QuorumKVMemberDown", cluster="bad"}', value: 1}

  # The leader of the good cluster cannot reach the member that is down.
  - name: QuorumKVMemberSilent
    interval: 1m
    input_series:
      - series: quorumkv_members_silent{job="quorumkv", cluster="bad", instance="a"}
        values: 1x20
      - series: up{job="quorumkv", cluster="bad", instance="a"}
        values: 1x20
      - series: up{job="quorumkv", cluster="bad", instance="b"}
        values: 1x20
      - series: quorumkv_members_silent{job="quorumkv", cluster="good", instance="a"}
        values: 1x20
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1x20
      - series: up{job="quorumkv", cluster="good", instance="b"}
        values: 1 1 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVMemberSilent", cluster="bad"}', value: 1}

  # The leader of "bad" changes. The link of "good" is broken for three minutes.
  - name: QuorumKVLinkBroken
    interval: 1m
    input_series:
      - series: quorumkv_links_broken{job="quorumkv", cluster="bad", instance="a"}
        values: 1x4 stale
      - series: quorumkv_links_broken{job="quorumkv", cluster="bad", instance="b"}
        values: _x6 1x14
      - series: quorumkv_links_broken{job="quorumkv", cluster="good", instance="a"}
        values: 1x3 0x16
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVLinkBroken", cluster="bad"}', value: 1}

  # A single-member cluster never tolerates a failure.
  - name: QuorumKVNoVoterMayFail
    interval: 1m
    input_series:
      - series: quorumkv_voters_margin{job="quorumkv", cluster="bad", instance="a"}
        values: 0x5 _x15
      - series: quorumkv_voters_margin{job="quorumkv", cluster="bad", instance="b"}
        values: _x5 0x15
      - series: quorumkv_voters{job="quorumkv", cluster="bad", instance="a"}
        values: 3x20
      - series: quorumkv_voters_margin{job="quorumkv", cluster="good", instance="a"}
        values: 1x20
      - series: quorumkv_voters{job="quorumkv", cluster="good", instance="a"}
        values: 3x20
      - series: quorumkv_voters_margin{job="quorumkv", cluster="one", instance="a"}
        values: 0x20
      - series: quorumkv_voters{job="quorumkv", cluster="one", instance="a"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVNoVoterMayFail", cluster="bad"}', value: 1}

  # The leader of "moving" changes, with two minutes in which no member exports the metric. The targets of "labelled" have a label zone.
  # Two members of "one" report its only zone. In "good", a member is down twice for 20 minutes.
  - name: QuorumKVZoneLossBreaksQuorum
    interval: 1m
    input_series:
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="bad", instance="a", zone="east"}
        values: -1x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="bad", instance="a", zone="west"}
        values: 0x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="moving", instance="a", zone="east"}
        values: -1x14 stale
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="moving", instance="a", zone="west"}
        values: 0x14 stale
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="moving", instance="b", zone="east"}
        values: _x17 -1x33
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="moving", instance="b", zone="west"}
        values: _x17 0x33
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="labelled", instance="a", zone="west", exported_zone="east"}
        values: -1x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="labelled", instance="a", zone="west", exported_zone="west"}
        values: 0x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="one", instance="a", zone="east"}
        values: -2x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="one", instance="b", zone="east"}
        values: -2x50
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="good", instance="a", zone="east"}
        values: -1x19 0 -1x19 0x9
      - series: quorumkv_zone_loss_margin{job="quorumkv", cluster="good", instance="a", zone="west"}
        values: -1x19 0 -1x19 0x9
    promql_expr_test:
      - expr: *firing
        eval_time: 29m
      - expr: count by (alertname, cluster, zone) (ALERTS{alertstate="firing", alertname!="QuorumKVNoMetrics"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="QuorumKVZoneLossBreaksQuorum", cluster="bad", zone="east"}', value: 1}
          - {labels: '{alertname="QuorumKVZoneLossBreaksQuorum", cluster="moving", zone="east"}', value: 1}
          - {labels: '{alertname="QuorumKVZoneLossBreaksQuorum", cluster="labelled", zone="east"}', value: 1}

  - name: QuorumKVNoSpare
    interval: 1m
    input_series:
      - series: quorumkv_spares{job="quorumkv", cluster="bad", instance="a"}
        values: 0x40
      - series: quorumkv_spares{job="quorumkv", cluster="good", instance="a"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 29m
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="QuorumKVNoSpare", cluster="bad"}', value: 1}

  - name: QuorumKVMemberChangeStuck
    interval: 1m
    input_series:
      - series: quorumkv_member_change_unsettled_seconds{job="quorumkv", cluster="bad", instance="a"}
        values: 0+60x9
      - series: quorumkv_member_change_unsettled_seconds{job="quorumkv", cluster="good", instance="a"}
        values: 0 9 0 9 0 9 0 9 0
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="QuorumKVMemberChangeStuck", cluster="bad"}', value: 1}

  - name: QuorumKVMemberRestarts
    interval: 1m
    input_series:
      - series: process_start_time_seconds{job="quorumkv", cluster="bad", instance="a"}
        values: 0+240x20
      - series: process_start_time_seconds{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 600x9 1200x9
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumKVMemberRestarts", cluster="bad"}', value: 1}

  # Each restart of a member may move leadership.
  - name: QuorumKVManyElections
    interval: 1m
    input_series:
      - series: etcd_server_leader_changes_seen_total{job="quorumkv", cluster="bad", instance="a"}
        values: 1+1x30
      - series: etcd_server_leader_changes_seen_total{job="quorumkv", cluster="good", instance="a"}
        values: 1x5 2x5 3x5 4x5 5x5 6x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="QuorumKVManyElections", cluster="bad"}', value: 1}

  - name: QuorumKVSlowDisk
    interval: 1m
    input_series:
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="bad", instance="a", le="0.128"}
        values: 0+90x20
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="bad", instance="a", le="0.256"}
        values: 0+90x20
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="bad", instance="a", le="0.512"}
        values: 0+100x20
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="bad", instance="a", le="+Inf"}
        values: 0+100x20
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="good", instance="a", le="0.128"}
        values: 0+100x20
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="quorumkv", cluster="good", instance="a", le="+Inf"}
        values: 0+100x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorumKVSlowDisk", cluster="bad"}', value: 1}

  # The members of a busy cluster are scraped at different times, which is not lag.
  - name: QuorumKVMemberBehind
    interval: 1m
    input_series:
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0+9000x30
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="bad", instance="b"}
        values: 0+9000x3 27000x30
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="good", instance="a"}
        values: 9000+9000x30
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="good", instance="b"}
        values: 0+9000x30
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumKVMemberBehind", cluster="bad"}', value: 1}

  # Client errors and redirects do not count. The cluster "bad" runs a release without the counter of redirects.
  - name: QuorumKVRequestsFail
    interval: 1m
    input_series:
      - series: grpc_server_handled_total{job="quorumkv", cluster="bad", instance="a", grpc_type="unary", grpc_code="OK"}
        values: 0+90x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="bad", instance="a", grpc_type="unary", grpc_code="Unavailable"}
        values: 0+10x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="good", instance="a", grpc_type="unary", grpc_code="OK"}
        values: 0+98x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="good", instance="a", grpc_type="unary", grpc_code="Unavailable"}
        values: 0+2x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="good", instance="a", grpc_type="unary", grpc_code="InvalidArgument"}
        values: 0+50x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="redirects", instance="a", grpc_type="unary", grpc_code="OK"}
        values: 0+150x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="redirects", instance="b", grpc_type="unary", grpc_code="Unavailable"}
        values: 0+73x20
      - series: quorumkv_unary_redirects_total{job="quorumkv", cluster="redirects", instance="b"}
        values: 0+73x20
      # Many redirects must not hide the failures.
      - series: grpc_server_handled_total{job="quorumkv", cluster="both", instance="a", grpc_type="unary", grpc_code="OK"}
        values: 0+90x20
      - series: grpc_server_handled_total{job="quorumkv", cluster="both", instance="b", grpc_type="unary", grpc_code="Unavailable"}
        values: 0+910x20
      - series: quorumkv_unary_redirects_total{job="quorumkv", cluster="both", instance="b"}
        values: 0+900x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorumKVRequestsFail", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVRequestsFail", cluster="both"}', value: 1}

  # All members report the same alarm, which must produce one alert.
  - name: QuorumKVWritesRefused
    interval: 1m
    input_series:
      - series: etcd_debugging_server_alarms{job="quorumkv", cluster="bad", instance="a", server_id="1f", alarm_type="NOSPACE"}
        values: 1x9
      - series: etcd_debugging_server_alarms{job="quorumkv", cluster="bad", instance="b", server_id="1f", alarm_type="NOSPACE"}
        values: 1x9
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1x9
    promql_expr_test:
      - expr: *firing
        eval_time: 30s
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="QuorumKVWritesRefused", cluster="bad"}', value: 1}

  - name: QuorumKVDiskNearlyFull
    interval: 1m
    input_series:
      - series: quorumkv_disk_free_bytes{job="quorumkv", cluster="bad", instance="a"}
        values: 3e9x20
      - series: quorumkv_disk_reserve_bytes{job="quorumkv", cluster="bad", instance="a"}
        values: 1e9x20
      - series: quorumkv_disk_free_bytes{job="quorumkv", cluster="good", instance="a"}
        values: 5e9x20
      - series: quorumkv_disk_reserve_bytes{job="quorumkv", cluster="good", instance="a"}
        values: 1e9x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVDiskNearlyFull", cluster="bad"}', value: 1}

  - name: QuorumKVDiskHangs
    interval: 1m
    input_series:
      - series: quorumkv_disk_stalled_seconds{job="quorumkv", cluster="bad", instance="a"}
        values: 2+60x9
      - series: quorumkv_disk_stalled_seconds{job="quorumkv", cluster="good", instance="a"}
        values: 0 2 0 2 0 2 0 2
    promql_expr_test:
      - expr: *firing
        eval_time: 30s
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="QuorumKVDiskHangs", cluster="bad"}', value: 1}

  - name: QuorumKVRepairWaits
    interval: 1m
    input_series:
      - series: quorumkv_damaged{job="quorumkv", cluster="bad", instance="a"}
        values: 1x20
      - series: quorumkv_damaged{job="quorumkv", cluster="good", instance="a"}
        values: 1x5 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVRepairWaits", cluster="bad"}', value: 1}

  # The member of the first cluster repaired its WAL before it was scraped. WAL leftovers are harmless.
  - name: QuorumKVDamageFound
    interval: 1m
    input_series:
      - series: quorumkv_repairs_total{job="quorumkv", cluster="start", instance="a"}
        values: 1x40
      - series: process_start_time_seconds{job="quorumkv", cluster="start", instance="a"}
        values: 0x40
      - series: quorumkv_repairs_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0x10 1x30
      - series: process_start_time_seconds{job="quorumkv", cluster="bad", instance="a"}
        values: -9e6x40
      - series: quorumkv_scrub_damage_total{job="quorumkv", cluster="scrub", instance="a", part="state"}
        values: 0x10 1x30
      - series: quorumkv_repairs_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x40
      - series: process_start_time_seconds{job="quorumkv", cluster="good", instance="a"}
        values: 0x40
      - series: quorumkv_scrub_damage_total{job="quorumkv", cluster="good", instance="a", part="wal-leftover"}
        values: 0x10 1x30
      - series: quorumkv_repairs_total{job="quorumkv", cluster="old", instance="a"}
        values: 1x40
      - series: process_start_time_seconds{job="quorumkv", cluster="old", instance="a"}
        values: -9e6x40
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumKVDamageFound", cluster="start"}', value: 1}
          - {labels: '{alertname="QuorumKVDamageFound", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVDamageFound", cluster="scrub"}', value: 1}

  - name: QuorumKVNotScrubbed
    interval: 30m
    input_series:
      - series: quorumkv_scrub_read_bytes_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0+9x50
      - series: quorumkv_scrub_passes_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0x50
      - series: quorumkv_scrub_read_bytes_total{job="quorumkv", cluster="good", instance="a"}
        values: 0+9x50
      - series: quorumkv_scrub_passes_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x3 1x50
      - series: quorumkv_scrub_read_bytes_total{job="quorumkv", cluster="off", instance="a"}
        values: 0x50
      - series: quorumkv_scrub_passes_total{job="quorumkv", cluster="off", instance="a"}
        values: 0x50
    promql_expr_test:
      - expr: *firing
        eval_time: 5h
      - expr: *firing
        eval_time: 20h
        exp_samples:
          - {labels: '{alertname="QuorumKVNotScrubbed", cluster="bad"}', value: 1}

  - name: QuorumKVHistoryDiverged
    interval: 1m
    input_series:
      - series: quorumkv_history_diverged_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0x9 1x20
      - series: quorumkv_history_diverged_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x30
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumKVHistoryDiverged", cluster="bad"}', value: 1}

  # A dispute can appear for a moment while the reports arrive.
  - name: QuorumKVHistoriesDisputed
    interval: 1m
    input_series:
      - series: quorumkv_history_disputed{job="quorumkv", cluster="bad", instance="a"}
        values: 1x9
      - series: quorumkv_history_disputed{job="quorumkv", cluster="good", instance="a"}
        values: 0 1 0x9
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorumKVHistoriesDisputed", cluster="bad"}', value: 1}

  - name: QuorumKVHistoriesUndecided
    interval: 1m
    input_series:
      - series: quorumkv_history_checks_undecided_total{job="quorumkv", cluster="bad", instance="a"}
        values: 0+1x30
      - series: quorumkv_history_checks_undecided_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 1x9 2x20
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="QuorumKVHistoriesUndecided", cluster="bad"}', value: 1}

  # A snapshot of any member will do. A cluster that is less than a day old needs none yet.
  - name: QuorumKVNoBackup
    interval: 5m
    input_series:
      - series: grpc_server_handled_total{job="quorumkv", cluster="bad", instance="a", grpc_code="OK", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot"}
        values: 1x540
      - series: grpc_server_handled_total{job="quorumkv", cluster="bad", instance="a", grpc_code="Canceled", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot"}
        values: 0+1x540
      - series: up{job="quorumkv", cluster="bad", instance="a"}
        values: 1x540
      - series: grpc_server_handled_total{job="quorumkv", cluster="good", instance="a", grpc_code="OK", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot"}
        values: 0x300 1x300
      - series: grpc_server_handled_total{job="quorumkv", cluster="good", instance="b", grpc_code="OK", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot"}
        values: 0x540
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1x540
      - series: grpc_server_handled_total{job="quorumkv", cluster="young", instance="a", grpc_code="OK", grpc_service="etcdserverpb.Maintenance", grpc_method="Snapshot"}
        values: _x240 0x300
      - series: up{job="quorumkv", cluster="young", instance="a"}
        values: _x240 1x300
    promql_expr_test:
      - expr: *firing
        eval_time: 26h
      - expr: *firing
        eval_time: 40h
        exp_samples:
          - {labels: '{alertname="QuorumKVNoBackup", cluster="bad"}', value: 1}

  # The alert lasts through the next attempt, which succeeds after 70 minutes. Neither a long run nor another unit counts.
  - name: QuorumKVBackupTimerFails
    interval: 1m
    input_series:
      - series: node_systemd_unit_state{job="node", cluster="bad", name="quorumkv-snapshot.service", state="failed"}
        values: 1x59 0x30
      - series: node_systemd_unit_state{job="node", cluster="bad", name="quorumkv-snapshot.service", state="inactive"}
        values: 0x69 1x20
      - series: node_systemd_unit_state{job="node", cluster="good", name="quorumkv-snapshot.service", state="failed"}
        values: 0x90
      - series: node_systemd_unit_state{job="node", cluster="good", name="quorumkv-snapshot.service", state="inactive"}
        values: 0x69 1x20
      - series: node_systemd_unit_state{job="node", cluster="good", name="other.service", state="failed"}
        values: 1x90
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupTimerFails", cluster="bad"}', value: 1}
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupTimerFails", cluster="bad"}', value: 1}
      - expr: *firing
        eval_time: 71m

  # The job of "bad" succeeds in its second run, and the job of "never" has no success at all. Other CronJobs do not count.
  - name: QuorumKVBackupCronJobFails
    interval: 1m
    input_series:
      - series: kube_cronjob_status_last_schedule_time{cluster="bad", namespace="a", cronjob="quorumkv-backup-hourly"}
        values: 1000x59 4600x30
      - series: kube_cronjob_status_last_successful_time{cluster="bad", namespace="a", cronjob="quorumkv-backup-hourly"}
        values: 10x69 5200x20
      - series: kube_cronjob_status_last_schedule_time{cluster="never", namespace="a", cronjob="quorumkv-backup-hourly"}
        values: 1000x90
      - series: kube_cronjob_status_last_schedule_time{cluster="good", namespace="a", cronjob="quorumkv-backup-hourly"}
        values: 1000x59 4600x30
      - series: kube_cronjob_status_last_successful_time{cluster="good", namespace="a", cronjob="quorumkv-backup-hourly"}
        values: 10x29 2800x60
      - series: kube_cronjob_status_last_schedule_time{cluster="good", namespace="a", cronjob="mail-backup-daily"}
        values: 1000x90
    promql_expr_test:
      - expr: *firing
        eval_time: 44m
      - expr: *firing
        eval_time: 46m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupCronJobFails", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupCronJobFails", cluster="never"}', value: 1}
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupCronJobFails", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupCronJobFails", cluster="never"}', value: 1}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupCronJobFails", cluster="never"}', value: 1}

  # The alerts for members ignore a backup process that is down or restarts.
  - name: QuorumKVBackupDown
    interval: 1m
    input_series:
      - series: up{job="quorumkv-backup", cluster="bad", instance="a"}
        values: 0x20
      - series: up{job="monitoring/quorumkv-backup", cluster="operator", instance="a"}
        values: 0x20
      - series: up{job="quorumkv-backup", cluster="good", instance="a"}
        values: 1 0x4 1x20
      - series: process_start_time_seconds{job="quorumkv-backup", cluster="good", instance="a"}
        values: 0+60x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupDown", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupDown", cluster="operator"}', value: 1}

  # A backup job is no substitute for the members' job.
  - name: QuorumKVNoMetrics with a backup job
    interval: 1m
    input_series:
      - series: up{job="quorumkv-backup", cluster="good", instance="a"}
        values: 1x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVNoMetrics"}', value: 1}

  # At minute 10, one backup stalls, one restarts and never recovers, and one loses its target.
  - name: QuorumKVBackupBehind
    interval: 1m
    input_series:
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="stalled", instance="a"}
        values: 0+60x10 600x180
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="restarted", instance="a"}
        values: 0+60x10 0x180
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="gone", instance="a"}
        values: 0+60x10 stale
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="good", instance="a"}
        values: 0+60x190
    promql_expr_test:
      - expr: *firing
        eval_time: 24m
      - expr: *firing
        eval_time: 27m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="stalled"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="restarted"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="gone"}', value: 1}
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="stalled"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="restarted"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="gone"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupIncomplete", cluster="restarted"}', value: 1}
      - expr: *firing
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupBehind", cluster="stalled"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupIncomplete", cluster="restarted"}', value: 1}

  # The process of "crashing" gets a new instance label, and cannot be scraped in between.
  - name: QuorumKVBackupIncomplete
    interval: 1m
    input_series:
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="bad", instance="a"}
        values: 0x70
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="crashing", instance="a"}
        values: 0x30 stale
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="crashing", instance="b"}
        values: _x37 0x40
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="good", instance="a"}
        values: 0x49 3000+60x20
    promql_expr_test:
      - expr: *firing
        eval_time: 59m
      - expr: *firing
        eval_time: 61m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupIncomplete", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVBackupIncomplete", cluster="crashing"}', value: 1}

  - name: QuorumKVBackupSnapshotsFail
    interval: 1m
    input_series:
      - series: quorumkv_backup_failed_snapshots{job="quorumkv-backup", cluster="bad", instance="a"}
        values: 1x60 2x70
      - series: quorumkv_backup_failed_snapshots{job="quorumkv-backup", cluster="good", instance="a"}
        values: 1x50 0x80
    promql_expr_test:
      - expr: *firing
        eval_time: 119m
      - expr: *firing
        eval_time: 121m
        exp_samples:
          - {labels: '{alertname="QuorumKVBackupSnapshotsFail", cluster="bad"}', value: 1}

  # The first snapshot takes 40 minutes. At minute 60 the active process restarts as a spare, and the spare takes over within 12 minutes.
  - name: A backup with a spare
    interval: 1m
    input_series:
      - series: up{job="quorumkv-backup", cluster="good", instance="a"}
        values: 1x59 0x2 1x120
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="good", instance="a"}
        values: 0x39 2400+60x19 stale _x2 0x8 4320+60x110
      - series: up{job="quorumkv-backup", cluster="good", instance="b"}
        values: 1x180
      - series: quorumkv_backup_complete_timestamp_seconds{job="quorumkv-backup", cluster="good", instance="b"}
        values: 0x40 2400+60x18 0x11 4320+60x110
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing", alertname!="QuorumKVNoMetrics"}[3h])
        eval_time: 3h

  - name: QuorumKVQuota
    interval: 1m
    input_series:
      - series: quorumkv_live_bytes{job="quorumkv", cluster="bad", instance="a"}
        values: 85x20
      - series: etcd_server_quota_backend_bytes{job="quorumkv", cluster="bad", instance="a"}
        values: 100x20
      - series: quorumkv_live_bytes{job="quorumkv", cluster="worse", instance="a"}
        values: 96x20
      - series: etcd_server_quota_backend_bytes{job="quorumkv", cluster="worse", instance="a"}
        values: 100x20
      - series: quorumkv_live_bytes{job="quorumkv", cluster="good", instance="a"}
        values: 79x20
      - series: etcd_server_quota_backend_bytes{job="quorumkv", cluster="good", instance="a"}
        values: 100x20
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorumKVQuota", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVQuota", cluster="worse"}', value: 2}

  - name: QuorumKVCertificateEnds
    interval: 5m
    input_series:
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="bad", instance="a", what="certificate", side="client"}
        values: 1123200x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="worse", instance="a", what="certificate", side="peer"}
        values: 86400x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="good", instance="a", what="certificate", side="client"}
        values: 1728000x30
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="QuorumKVCertificateEnds", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVCertificateEnds", cluster="worse"}', value: 2}

  - name: QuorumKVCertificateEnds with a lifetime of one day, and with CRLs
    interval: 5m
    input_series:
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="good", instance="a", what="certificate", side="peer"}
        values: 36000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="good", instance="a", what="certificate", side="peer"}
        values: 17280x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="good", instance="a", what="crl", side="peer"}
        values: 36000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="good", instance="a", what="crl", side="peer"}
        values: 0x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="bad", instance="a", what="certificate", side="peer"}
        values: 18000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="bad", instance="a", what="certificate", side="peer"}
        values: 17280x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="worse", instance="a", what="certificate", side="peer"}
        values: 8000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="worse", instance="a", what="certificate", side="peer"}
        values: 17280x30
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="overdue", instance="a", what="crl", side="peer"}
        values: 0x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="overdue", instance="a", what="crl", side="peer"}
        values: 0x30
    promql_expr_test:
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="QuorumKVCertificateEnds", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorumKVCertificateEnds", cluster="worse"}', value: 2}
          - {labels: '{alertname="QuorumKVCertificateEnds", cluster="overdue"}', value: 1}

  - name: QuorumKVFileProblem
    interval: 1m
    input_series:
      - series: quorumkv_file_problems{job="quorumkv", cluster="bad", instance="a", kind="audit-log"}
        values: 1x20
      - series: quorumkv_file_problems{job="quorumkv", cluster="good", instance="a", kind="audit-log"}
        values: 0x20
      - series: quorumkv_file_problems{job="quorumkv", cluster="bad", instance="b", kind="audit-log"}
        values: 0x20
      # A short-lived certificate hides no problem, and a certificate that expires soon is left to its own alert.
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="bad", instance="a", what="certificate", side="peer"}
        values: 36000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="bad", instance="a", what="certificate", side="peer"}
        values: 17280x30
      - series: quorumkv_file_problems{job="quorumkv", cluster="expiring", instance="a", kind="certificates"}
        values: 1x20
      - series: quorumkv_tls_not_after_seconds{job="quorumkv", cluster="expiring", instance="a", what="certificate", side="peer"}
        values: 9000x30
      - series: quorumkv_tls_expiry_notice_seconds{job="quorumkv", cluster="expiring", instance="a", what="certificate", side="peer"}
        values: 17280x30
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorumKVFileProblem", cluster="bad"}', value: 1}

  - name: QuorumKVConnectionsNearLimit
    interval: 1m
    input_series:
      - series: quorumkv_connections{job="quorumkv", cluster="bad", instance="a", kind="client"}
        values: 95x20
      - series: quorumkv_connections_limit{job="quorumkv", cluster="bad", instance="a", kind="client"}
        values: 100x20
      - series: quorumkv_connections{job="quorumkv", cluster="good", instance="a", kind="client"}
        values: 50x20
      - series: quorumkv_connections_limit{job="quorumkv", cluster="good", instance="a", kind="client"}
        values: 100x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="QuorumKVConnectionsNearLimit", cluster="bad"}', value: 1}

  # A single refusal does not fire the alert.
  - name: QuorumKVClientsRefused
    interval: 1m
    input_series:
      - series: quorumkv_connections_refused_total{job="quorumkv", cluster="connections", instance="a", kind="client"}
        values: 0+1x30
      - series: quorumkv_calls_refused_total{job="quorumkv", cluster="calls", instance="a"}
        values: 0+1x30
      - series: quorumkv_requests_refused_total{job="quorumkv", cluster="requests", instance="a"}
        values: 0+1x30
      - series: quorumkv_answers_refused_total{job="quorumkv", cluster="answers", instance="a"}
        values: 0+1x30
      - series: quorumkv_calls_refused_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumKVClientsRefused", cluster="answers"}', value: 1}
          - {labels: '{alertname="QuorumKVClientsRefused", cluster="calls"}', value: 1}
          - {labels: '{alertname="QuorumKVClientsRefused", cluster="connections"}', value: 1}
          - {labels: '{alertname="QuorumKVClientsRefused", cluster="requests"}', value: 1}

  - name: QuorumKVDrillFaults
    interval: 1m
    input_series:
      - series: quorumkv_drill_faults_active{job="quorumkv", cluster="bad", instance="a", kind="network"}
        values: 1x40
      - series: quorumkv_drill_faults_active{job="quorumkv", cluster="good", instance="a", kind="network"}
        values: 1x20 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 29m
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="QuorumKVDrillFaults", cluster="bad"}', value: 1}

  # Three members are upgraded, the leader last, and each is down for four minutes. No alert fires.
  - name: a rolling upgrade
    interval: 1m
    input_series:
      - series: up{job="quorumkv", cluster="good", instance="a"}
        values: 1x9 0x3 1x50
      - series: etcd_server_has_leader{job="quorumkv", cluster="good", instance="a"}
        values: 1x9 _x4 1x50
      - series: process_start_time_seconds{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 _x4 840x50
      - series: etcd_server_leader_changes_seen_total{job="quorumkv", cluster="good", instance="a"}
        values: 1x9 _x4 1x16 2x40
      - series: quorumkv_repairs_total{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 _x4 0x50
      - series: quorumkv_damaged{job="quorumkv", cluster="good", instance="a"}
        values: 0x9 _x4 0x50
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="good", instance="a"}
        values: 0+9x9 _x4 126+9x50
      - series: quorumkv_voters{job="quorumkv", cluster="good", instance="a"}
        values: 3x9 _x4 3x50
      - series: up{job="quorumkv", cluster="good", instance="b"}
        values: 1x19 0x3 1x40
      - series: etcd_server_has_leader{job="quorumkv", cluster="good", instance="b"}
        values: 1x19 _x4 1x40
      - series: process_start_time_seconds{job="quorumkv", cluster="good", instance="b"}
        values: 0x19 _x4 1440x40
      - series: etcd_server_leader_changes_seen_total{job="quorumkv", cluster="good", instance="b"}
        values: 1x19 _x4 1x6 2x40
      - series: quorumkv_repairs_total{job="quorumkv", cluster="good", instance="b"}
        values: 0x19 _x4 0x40
      - series: quorumkv_damaged{job="quorumkv", cluster="good", instance="b"}
        values: 0x19 _x4 0x40
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="good", instance="b"}
        values: 0+9x19 _x4 216+9x40
      - series: quorumkv_voters{job="quorumkv", cluster="good", instance="b"}
        values: 3x19 _x4 3x40
      - series: up{job="quorumkv", cluster="good", instance="c"}
        values: 1x29 0x3 1x30
      - series: etcd_server_has_leader{job="quorumkv", cluster="good", instance="c"}
        values: 1x29 _x4 1x30
      - series: process_start_time_seconds{job="quorumkv", cluster="good", instance="c"}
        values: 0x29 _x4 2040x30
      - series: etcd_server_leader_changes_seen_total{job="quorumkv", cluster="good", instance="c"}
        values: 1x29 _x4 1x30
      - series: quorumkv_repairs_total{job="quorumkv", cluster="good", instance="c"}
        values: 0x29 _x4 0x30
      - series: quorumkv_damaged{job="quorumkv", cluster="good", instance="c"}
        values: 0x29 _x4 0x30
      - series: etcd_server_proposals_applied_total{job="quorumkv", cluster="good", instance="c"}
        values: 0+9x29 _x4 306+9x30
      - series: quorumkv_voters{job="quorumkv", cluster="good", instance="c"}
        values: 3x29 _x4 3x30
      - series: quorumkv_voters_margin{job="quorumkv", cluster="good", instance="c"}
        values: 1x9 0x4 1x5 0x4 1x5 _x40
      - series: quorumkv_voters_margin{job="quorumkv", cluster="good", instance="a"}
        values: _x30 0x4 1x40
      - series: quorumkv_members_silent{job="quorumkv", cluster="good", instance="c"}
        values: 0x9 1x4 0x5 1x4 0x5 _x40
      - series: quorumkv_members_silent{job="quorumkv", cluster="good", instance="a"}
        values: _x30 1x4 0x40
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 1h
