---
- name: Require three members
  ansible.builtin.assert:
    that: groups.quorumkv | default([]) | length >= 3
    fail_msg: List at least three hosts in the inventory's group quorumkv. A smaller cluster cannot restart a member without an outage.
    quiet: true
  run_once: true

- name: Require all members in this run
  ansible.builtin.assert:
    that: groups.quorumkv is subset(ansible_play_hosts)
    fail_msg: >-
      This run leaves out {{ groups.quorumkv | difference(ansible_play_hosts) | join(', ') }}, but its decisions depend on all members.
      Run it without --limit, or include the group quorumkv in the limit.
    quiet: true
  run_once: true

- name: Refuse a preview that the playbook cannot give
  ansible.builtin.assert:
    that: quorumkv_has_preview | default(true)
    fail_msg: This playbook has no preview. Run it without --check.
    quiet: true
  when: ansible_check_mode
  run_once: true
