---
# Runs a drill with real faults, and leaves its report in the current directory.
- name: Check the inventory and take the lock
  ansible.builtin.import_playbook: shared/lock.yml
  vars: {quorumkv_has_preview: false}

- name: Run the drill
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Inject the faults under load
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: drill}
