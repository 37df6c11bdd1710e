---
# No member becomes ready without a quorum, so these start together.
- name: Record the bootstrap, so that an interrupted run can finish it
  quorumkv.cluster.record:
    content: "{{ quorumkv_plan.record }}"
  when: quorumkv_plan.bootstrap
  run_once: true

- name: Start the members that are down, or with which the bootstrap has failed
  when:
    - quorumkv_is_member and not quorumkv_health.healthy
    - quorumkv_plan.bootstrap or not quorumkv_validation.active
  block:
    - name: Install the package and the configuration
      ansible.builtin.import_tasks: install.yml
      vars:
        quorumkv_discovery: "{{ quorumkv_plan.record.bootstrap if quorumkv_plan.bootstrap else quorumkv_join }}"

    - name: Start the member
      ansible.builtin.systemd:
        name: quorumkv
        state: "{{ 'restarted' if quorumkv_process.outdated else 'started' }}"
        enabled: true
        daemon_reload: true
        no_block: true

    - name: Note that the service is up to date
      ansible.builtin.set_fact:
        quorumkv_pending: false

- name: Wait for the cluster
  quorumkv.cluster.member_health:
    running: "{{ quorumkv_is_member }}"
    wait: "{{ quorumkv_timeout }}"
    advice:
      - Check that the members reach each other on port 2380, and that they and this workstation reach port 2379.
      - Read `journalctl -u quorumkv` on the hosts, correct the cause, and run the playbook again.
      - If most members have lost their data, see docs/disaster-recovery.md.
  register: quorumkv_health
