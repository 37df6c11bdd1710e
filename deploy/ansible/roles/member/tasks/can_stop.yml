---
- name: Wait until the cluster can do without the member
  quorumkv.cluster.quorumctl:
    argv: [status, --can-stop, "{{ quorumkv_health.member_id or quorumkv_host.member_id or quorumkv_member.name }}"]
    wait: "{{ quorumkv_timeout }}"
    advice:
      - The member was not stopped. Run `quorumctl doctor` in the admin shell, correct the cause, and run the playbook again.
  changed_when: false
  check_mode: false
