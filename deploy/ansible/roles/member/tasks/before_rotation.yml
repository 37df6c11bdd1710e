---
- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: inspect.yml

- name: Require a member that runs
  ansible.builtin.assert:
    that: [not quorumkv_plan.bootstrap, quorumkv_host.active]
    fail_msg: The member does not run, so nothing was changed. Run the playbook quorumkv.cluster.deploy first.
    quiet: true

- name: Require a member that uses the playbook's certificates
  ansible.builtin.assert:
    that:
      - quorumkv_all_settings[item ~ '-transport-security'] | combine(quorumkv_transport_security) == quorumkv_all_settings[item ~ '-transport-security']
      - quorumkv_all_settings[item ~ '-crl-file'] == quorumkv_base_settings[item ~ '-crl-file']
    fail_msg: The settings name other TLS files than the playbook installs, so nothing was changed. Rotate the CA manually, as in docs/tls.md.
    quiet: true
  loop: [client, peer]

- name: Require the backup hosts and the Prometheus hosts
  ansible.builtin.assert:
    that: quorumkv_absent == []
    fail_msg: "{{ quorumkv_absent | join(', ') }} could not be inspected, and would lose access to the cluster. Nothing was changed."
    quiet: true
  vars:
    quorumkv_absent: >-
      {{ (groups.quorumkv_backup | default([]) + groups.quorumkv_prometheus | default([]))
         | difference(quorumkv_installations | map(attribute='host') | list) }}
  run_once: true

- name: Protect the hosts from an older copy of the workstation's files
  ansible.builtin.import_tasks: newer_state.yml
