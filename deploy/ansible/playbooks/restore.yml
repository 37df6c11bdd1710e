---
# Replaces the cluster's data with a snapshot or a continuous backup, on bare or existing hosts. A failure on a member ends the run.
- name: Check the inventory and take the lock
  ansible.builtin.import_playbook: shared/lock.yml
  vars: {quorumkv_has_preview: false}

- name: Read what earlier runs have installed
  ansible.builtin.import_playbook: shared/installed.yml

- name: Restore the data
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Give the members the restored data
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: restore}

- name: Start the cluster and its services
  ansible.builtin.import_playbook: deploy.yml
  vars: {quorumkv_restoring: true}

- name: Finish the restore
  hosts: all
  gather_facts: false
  strategy: linear
  tasks:
    - name: Record the end, unless a host has failed
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: restored}
