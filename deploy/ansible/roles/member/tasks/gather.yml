---
- name: Describe the member
  ansible.builtin.set_fact:
    quorumkv_member: "{{ quorumkv_all_settings | quorumkv.cluster.member(inventory_hostname, quorumkv_given_settings | list) }}"

- name: Inspect the host
  quorumkv.cluster.host_info:
    data_dir: "{{ quorumkv_member.identity['data-dir'] }}"
    directories: "{{ ['/var/lib/quorumkv', '/var/log/quorumkv'] + quorumkv_member.other_dirs }}"
  register: quorumkv_host
  # The plan refuses such a host, and says what to do.
  any_errors_fatal: false
  ignore_errors: true
  ignore_unreachable: true

- name: Inspect the workstation
  ansible.builtin.import_tasks: admin.yml
