---
- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: gather.yml

- name: Decide whether to bootstrap
  ansible.builtin.set_fact:
    quorumkv_plan: >-
      {{ quorumkv_members | quorumkv.cluster.cluster_plan(quorumkv_hosts, quorumkv_admin, quorumkv_adopt, quorumkv_partial | default(false)) }}
  run_once: true

- name: Refuse what could harm a cluster
  ansible.builtin.assert:
    that: quorumkv_plan.problems == []
    fail_msg: "{{ quorumkv_plan.problems + ['Nothing was changed.'] }}"
  run_once: true
