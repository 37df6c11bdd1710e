---
# Unlike a handler, this also restarts a service whose files an interrupted run has changed.
- name: Compare the files with the start of {{ quorumkv_unit }}
  quorumkv.cluster.service_info:
    name: "{{ quorumkv_unit }}"
    files: "{{ quorumkv_unit_files }}"
  register: quorumkv_service

- name: Run {{ quorumkv_unit }}
  ansible.builtin.systemd:
    name: "{{ quorumkv_unit }}"
    state: "{{ 'restarted' if quorumkv_service.outdated else 'started' }}"
    daemon_reload: "{{ quorumkv_service.outdated }}"
    enabled: true
  when: quorumkv_service.exists or not ansible_check_mode
