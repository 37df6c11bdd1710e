---
- name: Require the name of a drill
  ansible.builtin.assert:
    that: quorumkv_drill in ['failover', 'split-brain']
    fail_msg: Choose the drill with -e quorumkv_drill=failover or -e quorumkv_drill=split-brain.
    quiet: true
  run_once: true

- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: inspect.yml

- name: Require a member that starts again
  ansible.builtin.assert:
    that: [not quorumkv_plan.bootstrap, quorumkv_host.active, quorumkv_host.would_restart]
    fail_msg: The member does not run, or fails its dry run, so no fault was injected. Run the playbook quorumkv.cluster.deploy first.
    quiet: true

- name: Resolve the peers' names
  quorumkv.cluster.address_info:
    hosts: "{{ quorumkv_members | map(attribute='peer_hosts') | flatten }}"
  register: quorumkv_addresses

- name: Prepare the fault
  quorumkv.cluster.fault_agent:
    drill: "{{ quorumkv_drill }}"
    names: "{{ quorumkv_addresses.names }}"

- name: Run quorumctl drill, which takes a few minutes
  quorumkv.cluster.drill:
    drill: "{{ quorumkv_drill }}"
    options: "{{ quorumkv_drill_options }}"
  register: quorumkv_result
  timeout: 0
  run_once: true

- name: Show the result
  ansible.builtin.assert:
    that: quorumkv_result.passed
    success_msg: "{{ quorumkv_result.summary }}"
    fail_msg: "{{ quorumkv_result.summary or 'quorumctl was killed.' }}"
  run_once: true
