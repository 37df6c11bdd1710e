---
# Brings the cluster to the state that the inventory describes. A failure on a member ends the run.
# Each play names its strategy, because ansible.cfg may select free, which ignores run_once and any_errors_fatal.
- name: Check the inventory and take the lock
  ansible.builtin.import_playbook: shared/lock.yml

- name: Read what earlier runs have installed
  ansible.builtin.import_playbook: shared/installed.yml

- name: Prepare the members
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: &task_timeout "{{ quorumkv_task_timeout | default(900) }}"
  roles: [quorumkv.cluster.member]

# The pattern '!all' selects no host, without the warning about a missing group.
- name: Repair unhealthy members, the stopped ones first
  hosts: "{{ groups.quorumkv_to_start | default([]) + groups.quorumkv_to_repair | default([]) or '!all' }}"
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Update the member
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: update}

- name: Add new members
  hosts: "{{ groups.quorumkv_to_join | default('!all') }}"
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Join the cluster
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: join}

# The group lists its hosts in the order in which they responded, so the inventory determines the order of the restarts.
- name: Update the followers
  hosts: "{{ groups.quorumkv | default([]) | select('in', groups.quorumkv_to_update | default([])) | list or '!all' }}"
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Leave the leader for the next play
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: defer_leader}
      vars: {quorumkv_later: quorumkv_update_last}
    - name: Update the member
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: update}
      when: not quorumkv_turn.leads

- name: Update the leader
  hosts: "{{ groups.quorumkv_update_last | default('!all') }}"
  gather_facts: false
  strategy: linear
  become: true
  serial: 1
  timeout: *task_timeout
  tasks:
    - name: Update the member
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: update}

- name: Set up the continuous backup
  hosts: "{{ groups.quorumkv_backup | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  timeout: *task_timeout
  roles: [quorumkv.cluster.backup]

- name: Write the files for Prometheus
  hosts: "{{ groups.quorumkv_prometheus | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  timeout: *task_timeout
  roles: [quorumkv.cluster.prometheus]

- name: Set up HAProxy
  hosts: "{{ groups.quorumkv_haproxy | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  timeout: *task_timeout
  roles: [quorumkv.cluster.haproxy]

- name: Report
  hosts: quorumkv[0]
  gather_facts: false
  strategy: linear
  tasks:
    - name: Show the status
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: status}
