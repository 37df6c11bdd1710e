---
- name: Refuse a host whose files could not be read
  ansible.builtin.assert:
    that: quorumkv_installed is defined
    fail_msg: This host could not be inspected at the start of the run, and may have newer files than the workstation. Run the playbook again.
    quiet: true
