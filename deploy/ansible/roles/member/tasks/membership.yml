---
- name: List the members
  quorumkv.cluster.quorumctl:
    argv: [member, list, --write-out=json]
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_listed
  changed_when: false
  check_mode: false
  run_once: true

- name: Decide which hosts join
  ansible.builtin.set_fact:
    quorumkv_membership: >-
      {{ quorumkv_members | quorumkv.cluster.membership_plan(quorumkv_hosts, quorumkv_listed.json.members, quorumkv_replace,
                                                             quorumkv_plan.bootstrap) }}
  run_once: true

- name: Refuse a change of membership that was not asked for
  ansible.builtin.assert:
    that: quorumkv_membership.problems == []
    fail_msg: "{{ quorumkv_membership.problems + ['The membership was not changed.'] }}"
    success_msg: "{{ quorumkv_membership.notes or 'The inventory has all members.' }}"
  run_once: true
