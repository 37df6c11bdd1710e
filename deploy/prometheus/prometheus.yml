# Prometheus configuration for the three-member cluster of docs/production.md. To install it, see docs/monitoring.md#prometheus.

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [quorumkv.rules.yml]

# To send notifications, enter your Alertmanager:
# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ['127.0.0.1:9093']}]

scrape_configs:
  # QuorumKV's alerts select jobs with quorumkv in their name. etcd's alerts and dashboard select jobs with etcd.
  - job_name: quorumkv-etcd
    scheme: https
    tls_config:
      ca_file: ca.crt
      cert_file: client-prometheus.crt
      key_file: client-prometheus.key
    static_configs:
      - targets: ['10.0.0.1:2379', '10.0.0.2:2379', '10.0.0.3:2379']
        labels: {cluster: production}

  # To monitor a continuous backup, start it with --listen-metrics 127.0.0.1:2382 and enable this job. Its name must end in
  # quorumkv-backup. If the backup runs on another host, use that host's address in both places. List a spare as a second target.
  # - job_name: quorumkv-backup
  #   static_configs:
  #     - targets: ['127.0.0.1:2382']
  #       labels: {cluster: production}

  # To monitor quorumkv-snapshot.timer, run node_exporter with --collector.systemd on the backup host, and enable this job. Its name must
  # not contain quorumkv.
  # - job_name: node
  #   static_configs:
  #     - targets: ['127.0.0.1:9100']
  #       labels: {cluster: production}
