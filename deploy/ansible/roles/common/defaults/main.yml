---
# README.md describes these variables.
quorumkv_cluster: production
quorumkv_admin_dir: ~/.quorumkv/{{ quorumkv_cluster }}
quorumkv_dist: dist
quorumkv_package: ""
quorumkv_ctl: ""
quorumkv_auth: true
quorumkv_renew_days: 90
quorumkv_timeout: 180
quorumkv_reboot_timeout: 600

quorumkv_name: "{{ inventory_hostname }}"
quorumkv_address: "{{ ansible_host | default(inventory_hostname) }}"
quorumkv_zone: ""
quorumkv_settings: {}
quorumkv_host_settings: {}

quorumkv_drill: ""
quorumkv_drill_options: []

quorumkv_backup_environment: {}
quorumkv_prometheus_dir: /etc/prometheus/quorumkv-{{ quorumkv_cluster }}
quorumkv_prometheus_group: prometheus

ansible_pipelining: true
