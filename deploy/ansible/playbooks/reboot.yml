---
# Reboots the members' hosts one at a time, the leader's last. A failure ends the run.
# Each play names its strategy, because ansible.cfg may select free, which ignores run_once and any_errors_fatal.
- name: Check the inventory and take the lock
  ansible.builtin.import_playbook: shared/lock.yml

- name: Check the members
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: &task_timeout "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Require a healthy cluster
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: before_reboot}

- name: Reboot the followers
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Leave the leader for the next play
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: defer_leader}
      vars: {quorumkv_later: quorumkv_reboot_last}
    - name: Reboot the host
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: reboot}
      when: not quorumkv_turn.leads

- name: Reboot the leader
  hosts: "{{ groups.quorumkv_reboot_last | default('!all') }}"
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Reboot the host
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: reboot}

- name: Report
  hosts: quorumkv[0]
  gather_facts: false
  strategy: linear
  tasks:
    - name: Show the status
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: status}
