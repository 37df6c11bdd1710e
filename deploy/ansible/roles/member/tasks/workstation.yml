---
- name: Issue and renew the certificates
  quorumkv.cluster.certificates:
    clients: "{{ quorumkv_clients }}"
    renew_days: "{{ quorumkv_renew_days }}"
  register: quorumkv_certificates
  run_once: true

- name: Write the file for the admin shell
  ansible.builtin.template:
    src: admin.sh.j2
    dest: "{{ quorumkv_admin.dir }}/admin.sh"
    mode: "0600"
    force: "{{ quorumkv_plan.missing | default([]) == [] }}" # an unreachable host may be a mistake in the inventory
  delegate_to: localhost
  vars: {ansible_become: false}
  run_once: true
