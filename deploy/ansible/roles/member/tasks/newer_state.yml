---
- name: Require the member's files
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: compared}

- name: Compare all hosts with the workstation
  quorumkv.cluster.newer_state:
    clients: "{{ quorumkv_clients }}"
    renew_days: "{{ quorumkv_renew_days }}"
  register: quorumkv_newer
  run_once: true

- name: Refuse to overwrite newer state
  ansible.builtin.assert:
    that: quorumkv_newer.problems == []
    fail_msg: "{{ quorumkv_newer.problems + ['Nothing was changed.'] }}"
    success_msg: "{{ quorumkv_newer.rollbacks or 'No host has newer state than the workstation.' }}"
  run_once: true
