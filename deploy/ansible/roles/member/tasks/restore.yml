---
# Gives every member restored data, and leaves it stopped. The playbook deploy starts the members.
- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: gather.yml

- name: Decide what the restore replaces
  ansible.builtin.set_fact:
    quorumkv_plan: "{{ quorumkv_members | quorumkv.cluster.restore_plan(quorumkv_hosts, quorumkv_admin, quorumkv_request, groups.all) }}"
  run_once: true

- name: Refuse what could harm a cluster
  ansible.builtin.assert:
    that: quorumkv_plan.problems == []
    fail_msg: "{{ quorumkv_plan.problems + ['Nothing was changed.'] }}"
  run_once: true

- name: Identify a snapshot file
  quorumkv.cluster.restore_checksum:
    request: "{{ quorumkv_request }}"
  delegate_to: "{{ quorumkv_restore_host or inventory_hostname }}"
  register: quorumkv_source
  run_once: true

- name: Continue an interrupted restore
  ansible.builtin.debug:
    msg: An earlier run has restored this source, so the members keep their data. To restore it again, first run the playbook deploy.
  when: quorumkv_keeps_restored
  run_once: true

- name: Keep the restored data
  ansible.builtin.meta: end_play
  when: quorumkv_keeps_restored

- name: Protect the hosts from an older copy of the workstation's files
  ansible.builtin.import_tasks: newer_state.yml

- name: Verify the source, and create the data directories
  quorumkv.cluster.restore_source:
    request: "{{ quorumkv_request }}"
    initial_cluster: "{{ quorumkv_plan.initial_cluster }}"
  delegate_to: "{{ quorumkv_restore_host or inventory_hostname }}"
  register: quorumkv_restored
  run_once: true

- name: Show what is restored
  ansible.builtin.debug:
    msg: "{{ quorumkv_restored.summary + quorumkv_plan.replaces }}"
  run_once: true

- name: Show how to confirm without a terminal
  quorumkv.cluster.print_commands:
    title: "To confirm the restore without a terminal, add this option:"
    commands: ["{{ 'quorumkv_confirm' | quorumkv.cluster.extra_variable(quorumkv_admin.cluster) }}"]
  when: quorumkv_plan.replaces != [] and quorumkv_confirm | string != quorumkv_admin.cluster
  run_once: true

- name: Ask for the cluster's name
  ansible.builtin.pause:
    prompt: The members will be stopped, and their data moved aside. To continue, type the cluster's name ({{ quorumkv_admin.cluster }})
  register: quorumkv_typed
  when: quorumkv_plan.replaces != [] and not quorumkv_confirm

- name: Require the cluster's name
  ansible.builtin.assert:
    that: (quorumkv_confirm or quorumkv_typed.user_input) | string == quorumkv_admin.cluster
    fail_msg: The restore was not confirmed, and nothing was changed. Type the cluster's name, or add the option above.
    quiet: true
  when: quorumkv_plan.replaces != [] or quorumkv_confirm | string != ''
  run_once: true

- name: Prepare the workstation
  ansible.builtin.import_tasks: workstation.yml

- name: Prepare the hosts and validate the settings
  ansible.builtin.import_tasks: prepare.yml
  vars: {quorumkv_ignore_data: true}

- name: Upload the restored data
  ansible.builtin.copy:
    src: "{{ quorumkv_restored.archives[quorumkv_member.name] }}"
    dest: /var/cache/quorumkv-restore.tar.gz
    mode: "0600"
    decrypt: false
  diff: false
  when: not quorumkv_member.observer

- name: Unpack the restored data
  quorumkv.cluster.restored_data:
    data_dir: "{{ quorumkv_member.identity['data-dir'] }}"
    archive: /var/cache/quorumkv-restore.tar.gz
  when: not quorumkv_member.observer

- name: Record that the restore has begun
  quorumkv.cluster.record:
    content: "{{ quorumkv_plan.record | combine(quorumkv_restore_record) }}"
  run_once: true

# No host gets new data before every member has stopped, and a reboot starts none.
- name: Stop and disable the member
  ansible.builtin.systemd:
    name: quorumkv
    state: stopped
    enabled: false

- name: Install the package and the configuration
  ansible.builtin.import_tasks: install.yml
  vars:
    quorumkv_discovery: "{{ quorumkv_join }}"

- name: Replace the data
  quorumkv.cluster.restored_data:
    data_dir: "{{ quorumkv_member.identity['data-dir'] }}"
    wal_dir: "{{ quorumkv_member.identity['wal-dir'] }}"
    former_dir: "{{ quorumkv_host.identity['data-dir'] }}"
    observer: "{{ quorumkv_member.observer }}"
  register: quorumkv_replaced

- name: Show where the old data is
  ansible.builtin.debug:
    msg: The old data is in {{ quorumkv_replaced.moved_to | join(' and ') }}. Delete it when you no longer need it.
  when: quorumkv_replaced.moved_to != []

- name: Record the restored cluster's ID
  quorumkv.cluster.record:
    content: "{{ quorumkv_plan.record | combine(quorumkv_restore_record, {'id': quorumkv_restored.cluster_id}) }}"
  run_once: true
