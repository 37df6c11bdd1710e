---
- name: Check the inventory
  hosts: all
  gather_facts: false
  strategy: linear
  tasks:
    - name: Require all members
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: inventory}

# The first host decides between two runs that start together.
- name: Keep other runs out
  hosts: quorumkv
  gather_facts: false
  strategy: linear
  become: true
  order: sorted
  serial: [1, 100%]
  any_errors_fatal: true
  timeout: 300
  tasks:
    - name: Take the lock
      quorumkv.cluster.lock:
