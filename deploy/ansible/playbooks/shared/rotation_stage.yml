---
# Gives all hosts the files of quorumkv_stage, and verifies that they work.
- name: Update the members' certificates for the stage {{ quorumkv_stage }}
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: &task_timeout "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Update the members
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: rotate}

- name: Update the backup's certificates for the stage {{ quorumkv_stage }}
  hosts: "{{ groups.quorumkv_backup | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: *task_timeout
  pre_tasks: &skip
    - name: Skip a stage that an earlier run has finished
      ansible.builtin.meta: end_play
      when: hostvars[groups.quorumkv[0]].quorumkv_rotation.passed
  roles: [quorumkv.cluster.backup]

- name: Update Prometheus's certificates for the stage {{ quorumkv_stage }}
  hosts: "{{ groups.quorumkv_prometheus | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: *task_timeout
  pre_tasks: *skip
  roles: [quorumkv.cluster.prometheus]
