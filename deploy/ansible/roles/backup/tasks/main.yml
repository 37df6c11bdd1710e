---
- name: End the preview of a bootstrap
  ansible.builtin.meta: end_play
  when: quorumkv_previews_bootstrap

- name: Refuse an environment that would not reach the process
  ansible.builtin.assert:
    that: quorumkv_backup_environment | quorumkv.cluster.backup_problems == []
    fail_msg: "{{ quorumkv_backup_environment | quorumkv.cluster.backup_problems }}"
    quiet: true

- name: Protect another backup's configuration
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: claim}
  vars: {quorumkv_file: /etc/quorumkv/backup.env}

- name: Protect newer files
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: compared}

- name: Inspect the host
  quorumkv.cluster.host_info:
  register: quorumkv_host

- name: Refuse another cluster's member
  ansible.builtin.assert:
    that: inventory_hostname in groups.quorumkv or not (quorumkv_host.has_data or quorumkv_host.has_join)
    fail_msg: This host has a member that is not in the group quorumkv, and whose package and CA would be replaced. Use another backup host.
    quiet: true

- name: Create the user backup
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: root_user}
  vars: {quorumkv_user: backup}

- name: Upload the package
  ansible.builtin.copy:
    src: "{{ quorumkv_package_source }}"
    dest: "{{ quorumkv_package_copy }}"
    mode: "0644"
  diff: false

- name: Install the package
  quorumkv.cluster.package_file:
    path: "{{ quorumkv_package_copy }}"

- name: Install the certificates
  ansible.builtin.copy:
    src: "{{ quorumkv_admin.trust_dir if item == 'ca.crt' else quorumkv_tls }}/{{ item }}"
    dest: /etc/quorumkv/{{ item }}
    group: quorumkv
    mode: "{{ '0640' if item.endswith('.key') else '0644' }}"
  loop: [ca.crt, client-backup.key, client-backup.crt]
  diff: false
  when: not ansible_check_mode or (quorumkv_tls ~ '/' ~ item) is exists

- name: Write the environment, which can contain credentials
  ansible.builtin.template:
    src: backup.env.j2
    dest: /etc/quorumkv/backup.env
    mode: "0600"
  diff: false

- name: Run the backup
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: service}
  vars:
    quorumkv_unit: quorumkv-backup
    quorumkv_unit_files: [/usr/bin/quorumctl, /etc/quorumkv/backup.env, /etc/quorumkv/ca.crt, /etc/quorumkv/client-backup.crt]

# The unit counts as started as soon as its process exists, even if the settings are wrong.
- name: Wait until the backup is current
  quorumkv.cluster.backup_info:
    cluster_id: "{{ quorumkv_cluster_id }}"
    wait: "{{ quorumkv_timeout }}"
  when: not ansible_check_mode
