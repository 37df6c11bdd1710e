---
- name: Upload the package
  ansible.builtin.copy:
    src: "{{ quorumkv_package_source }}"
    dest: "{{ quorumkv_package_copy }}"
    mode: "0644"
  diff: false
  register: quorumkv_upload

- name: Install the package on a new host
  quorumkv.cluster.package_file:
    path: "{{ quorumkv_package_copy }}"
  when: not quorumkv_host.installed

- name: Create the member's directories
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    owner: quorumkv
    group: quorumkv
    mode: "0700"
  loop: "{{ quorumkv_host.new_dirs }}"

- name: Take over data that another user ID owns
  quorumkv.cluster.data_owner:
    data_dir: "{{ quorumkv_member.identity['data-dir'] }}"
    wal_dir: "{{ quorumkv_member.identity['wal-dir'] }}"
  when: quorumkv_host.has_data and not quorumkv_host.active and not quorumkv_host.would_restart

# With a trailing slash in dest, the module creates the directory, and names the file after the template.
- name: Extend the systemd unit
  ansible.builtin.template:
    src: ansible.conf
    dest: /etc/systemd/system/quorumkv.service.d/
    mode: "0644"

- name: Install the certificates
  ansible.builtin.import_tasks: certificates.yml

- name: Try the package and the settings with --dry-run
  quorumkv.cluster.member_config:
    settings: "{{ quorumkv_all_settings | combine(quorumkv_join) | to_json }}"
    try_package: "{{ omit if ansible_check_mode and quorumkv_upload.changed else quorumkv_package_copy }}"
    cluster_id: "{{ quorumkv_plan.record.id | default(omit) }}"
    ignore_data: "{{ quorumkv_ignore_data | default(false) }}"
  check_mode: true
  register: quorumkv_validation

- name: Refuse what the dry run rejects
  ansible.builtin.assert:
    that: quorumkv_validation.problems == []
    fail_msg: "{{ quorumkv_validation.problems + ['No member was restarted. Correct the inventory or the host, and run the playbook again.'] }}"

- name: Note whether the service is out of date
  ansible.builtin.set_fact:
    quorumkv_pending: "{{ quorumkv_validation.outdated or not quorumkv_host.enabled or (ansible_check_mode and quorumkv_upload.changed) }}"
    quorumkv_host: "{{ quorumkv_host | combine({'member_id': quorumkv_validation.member_id or quorumkv_host.member_id}) }}"
