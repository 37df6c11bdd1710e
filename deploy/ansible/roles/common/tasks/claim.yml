---
- name: Find out who wrote {{ quorumkv_file }}
  ansible.builtin.command:
    argv: [grep, --quiet, --line-regexp, --fixed-strings, "{{ quorumkv_marker }}", "{{ quorumkv_file }}"]
    removes: "{{ quorumkv_file }}"
  register: quorumkv_claim
  changed_when: false
  failed_when: false
  check_mode: false

- name: Refuse to overwrite another configuration
  ansible.builtin.assert:
    that: quorumkv_claim.rc == 0
    fail_msg: "{{ quorumkv_file }} was written by hand or for another cluster. Move it aside, or take this host out of the group."
    quiet: true
