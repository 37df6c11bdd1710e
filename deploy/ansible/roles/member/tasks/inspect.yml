---
- name: Describe the member
  ansible.builtin.set_fact:
    quorumkv_member: "{{ quorumkv_all_settings | quorumkv.cluster.member(inventory_hostname, quorumkv_given_settings | list) }}"

- name: Inspect the host
  quorumkv.cluster.host_info:
    data_dir: "{{ quorumkv_member.identity['data-dir'] }}"
    directories: "{{ ['/var/lib/quorumkv', '/var/log/quorumkv'] + quorumkv_member.other_dirs }}"
  register: quorumkv_host
  # The plan refuses such a host, and says what to do.
  any_errors_fatal: false
  ignore_errors: true
  ignore_unreachable: true

- name: Inspect the workstation
  quorumkv.cluster.workstation:
    cluster: "{{ quorumkv_cluster }}"
    dir: "{{ quorumkv_admin_dir }}"
    dist: "{{ quorumkv_dist }}"
    program: "{{ quorumkv_ctl }}"
  register: quorumkv_workstation
  run_once: true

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
