---
quorumkv_transport_security:
  cert-file: /etc/quorumkv/member.crt
  key-file: /etc/quorumkv/member.key
  trusted-ca-file: /etc/quorumkv/ca.crt
  client-cert-auth: true
quorumkv_base_settings:
  name: "{{ quorumkv_name }}"
  zone: "{{ quorumkv_zone }}"
  listen-client-urls: https://{{ quorumkv_listen_host }}:2379{{ '' if quorumkv_listen_host == '0.0.0.0' else ',https://127.0.0.1:2379' }}
  advertise-client-urls: https://{{ quorumkv_url_host }}:2379
  listen-peer-urls: https://{{ quorumkv_listen_host }}:2380
  initial-advertise-peer-urls: https://{{ quorumkv_url_host }}:2380
  listen-metrics-urls: http://{{ quorumkv_listen_host }}:2381
  client-transport-security: "{{ quorumkv_transport_security }}"
  peer-transport-security: "{{ quorumkv_transport_security }}"
  client-crl-file: /etc/quorumkv/ca.crl
  peer-crl-file: /etc/quorumkv/ca.crl
quorumkv_given_settings: "{{ (quorumkv_settings or {}) | combine(quorumkv_host_settings or {}, recursive=true) }}"
quorumkv_all_settings: "{{ quorumkv_base_settings | combine(quorumkv_given_settings, recursive=true) }}"

# How a member without data finds its cluster.
quorumkv_join:
  join: "{{ quorumkv_members | rejectattr('host', 'eq', inventory_hostname) | map(attribute='client_url') | join(',') }}"

quorumkv_clients: "{{ ['root'] + (['backup'] if groups.quorumkv_backup | default([]) else [])
  + (['prometheus'] if groups.quorumkv_prometheus | default([]) else [])
  + (['proxy-check'] if groups.quorumkv_haproxy | default([]) and quorumkv_admin.can_issue else []) }}"
quorumkv_installations: >-
  {{ (groups.quorumkv + groups.quorumkv_backup | default([]) + groups.quorumkv_prometheus | default([])) | unique
     | map('extract', hostvars) | selectattr('quorumkv_installed', 'defined') | map(attribute='quorumkv_installed') | list }}

quorumkv_hosts: "{{ groups.quorumkv | map('extract', hostvars, 'quorumkv_host') | list }}"
quorumkv_healths: "{{ groups.quorumkv | difference(quorumkv_missing) | map('extract', hostvars, 'quorumkv_health') | list }}"
quorumkv_has_leader: "{{ quorumkv_healths | map(attribute='has_leader') is any }}"
quorumkv_is_member: "{{ quorumkv_host.has_data or quorumkv_plan.bootstrap }}"
quorumkv_step: >-
  {{ 'join' if not quorumkv_is_member
     else ('repair' if quorumkv_validation.active else 'start') if not quorumkv_health.healthy
     else 'update' if quorumkv_pending
     else 'keep' }}

quorumkv_request:
  source: "{{ quorumkv_restore_from | string }}"
  host: "{{ quorumkv_restore_host | string }}"
  time: "{{ quorumkv_restore_time | string }}"
  options: "{{ quorumkv_restore_options }}"
quorumkv_restore_record:
  restore: {request: "{{ quorumkv_request }}", checksum: "{{ quorumkv_source.checksum }}", id: "{{ quorumkv_restored.cluster_id }}"}
quorumkv_keeps_restored: "{{ quorumkv_plan.placed and quorumkv_source.checksum in ['', quorumkv_plan.record.restore.checksum] }}"
