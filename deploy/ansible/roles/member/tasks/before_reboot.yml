---
- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: inspect.yml

- name: Require a member that starts after a reboot
  ansible.builtin.assert:
    that: [not quorumkv_plan.bootstrap, quorumkv_host.enabled, quorumkv_host.would_restart]
    fail_msg: The service is not enabled, or fails its dry run, so no host was rebooted. Run the playbook quorumkv.cluster.deploy first.
    quiet: true

- name: Require a healthy member
  quorumkv.cluster.member_health:
    wait: "{{ quorumkv_timeout }}"
    advice: [No host was rebooted. Run the playbook quorumkv.cluster.deploy to repair the member.]
  register: quorumkv_health
