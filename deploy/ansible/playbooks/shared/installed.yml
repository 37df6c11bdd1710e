---
- name: Read what earlier runs have installed
  hosts: "{{ groups.quorumkv | default([]) + groups.quorumkv_backup | default([]) + groups.quorumkv_prometheus | default([]) or '!all' }}"
  gather_facts: false
  strategy: linear
  become: true
  timeout: "{{ quorumkv_task_timeout | default(900) }}"
  tasks:
    - name: Read the host's files
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: installed}
