---
- name: Install the package
  quorumkv.cluster.package_file:
    path: "{{ quorumkv_package_copy }}"
  when: quorumkv_validation.new_package

- name: Write the configuration
  quorumkv.cluster.member_config:
    settings: "{{ quorumkv_all_settings | combine(quorumkv_discovery) | to_json }}"
  diff: false
  register: quorumkv_process
