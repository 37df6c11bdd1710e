---
# Only the hosts of the group quorumkv are required. README.md lists all variables.
quorumkv:
  hosts:
    kv1: {ansible_host: 10.0.0.1, quorumkv_zone: a}
    kv2: {ansible_host: 10.0.0.2, quorumkv_zone: b}
    kv3: {ansible_host: 10.0.0.3, quorumkv_zone: c}

quorumkv_backup:
  hosts:
    other: {ansible_host: 10.0.0.9}

quorumkv_prometheus:
  hosts:
    other:

quorumkv_haproxy:
  hosts:
    app1: {ansible_host: 10.0.0.8}

all:
  vars:
    quorumkv_cluster: production
    quorumkv_settings:
      # Choose how much history to keep. Without compaction, it grows until it fills the quota.
      # Use "0" for Kubernetes, whose API servers compact the history.
      auto-compaction-retention: 24h
