---
# Replaces the CA, and restarts no member. plugins/plugin_utils/rotation.py describes the stages. A failure on any host ends the run.
- name: Check the inventory and take the lock
  ansible.builtin.import_playbook: shared/lock.yml
  vars: {quorumkv_has_preview: false}

- name: Read what earlier runs have installed
  ansible.builtin.import_playbook: shared/installed.yml

- name: Check the hosts
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: &task_timeout "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Require all hosts that have certificates
      ansible.builtin.import_role: {name: quorumkv.cluster.member, tasks_from: before_rotation}

- name: Trust both CAs
  ansible.builtin.import_playbook: shared/rotation_stage.yml
  vars: {quorumkv_stage: TRUST}

- name: Switch to the new CA's certificates
  ansible.builtin.import_playbook: shared/rotation_stage.yml
  vars: {quorumkv_stage: SWITCH}

- name: Distrust the old CA
  ansible.builtin.import_playbook: shared/rotation_stage.yml
  vars: {quorumkv_stage: DISTRUST}

- name: Check HAProxy
  hosts: "{{ groups.quorumkv_haproxy | default('!all', true) }}"
  gather_facts: false
  strategy: linear
  become: true
  any_errors_fatal: true
  timeout: *task_timeout
  tasks:
    - name: Require a proxy that works
      ansible.builtin.import_role: {name: quorumkv.cluster.haproxy, tasks_from: verify}

- name: Report
  hosts: quorumkv[0]
  gather_facts: false
  strategy: linear
  tasks:
    - name: Show the status
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: status}
    - name: End the rotation
      quorumkv.cluster.rotation:
        stage: NONE
      register: quorumkv_rotation
    - name: Show what is left to do
      ansible.builtin.debug:
        msg:
          - The CA is rotated. Give the applications {{ quorumkv_tls }}/ca.crt as their CA file.
          - Delete {{ quorumkv_rotation.old }}, which has the old CA, and replace your copies of {{ quorumkv_admin.dir }}.
          - Connections that were opened with old certificates stay open. If a key was stolen, run the playbook quorumkv.cluster.reboot.
