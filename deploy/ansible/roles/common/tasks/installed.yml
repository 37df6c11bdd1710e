---
- name: Read the package version, the certificates and the CRL
  quorumkv.cluster.installed_info:
    files: >-
      {{ {}
         | combine(quorumkv_member_files if 'quorumkv' in group_names else {})
         | combine({'client-backup.crt': '/etc/quorumkv/client-backup.crt'} if 'quorumkv_backup' in group_names else {})
         | combine({'client-prometheus.crt': quorumkv_prometheus_dir ~ '/client-prometheus.crt'} if 'quorumkv_prometheus' in group_names else {}) }}
  vars:
    quorumkv_member_files: >-
      {{ {'ca.crt': '/etc/quorumkv/ca.crt', 'ca.crl': '/etc/quorumkv/ca.crl', quorumkv_name ~ '.crt': '/etc/quorumkv/member.crt'} }}
  register: quorumkv_found
  # Such a host fails in its own play, so that a backup host that is down does not hold up the members.
  ignore_errors: true
  ignore_unreachable: true

- name: Note which package the host gets
  ansible.builtin.set_fact:
    quorumkv_installed:
      host: "{{ inventory_hostname }}"
      files: "{{ quorumkv_found.files }}"
      versions: "{{ quorumkv_found.versions }}"
      package_pattern: "{{ quorumkv_found.package_pattern }}"
      gets_package: "{{ 'quorumkv' in group_names or 'quorumkv_backup' in group_names }}"
      package: "{{ quorumkv_package }}"
  when: quorumkv_found.files is defined
