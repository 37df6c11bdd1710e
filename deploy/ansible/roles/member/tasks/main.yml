---
# Runs on all members together, and stops no member that serves. The later plays handle one member at a time.
- name: Inspect the hosts and the workstation
  ansible.builtin.import_tasks: inspect.yml
  vars: {quorumkv_partial: true}

- name: Continue without an unreachable host
  ansible.builtin.meta: end_host
  when: inventory_hostname in quorumkv_missing

- name: Protect the hosts from an older copy of the workstation's files
  ansible.builtin.import_tasks: newer_state.yml

- name: Announce the bootstrap
  ansible.builtin.debug:
    msg: A new cluster is bootstrapped on {{ groups.quorumkv | join(', ') }}.
  changed_when: true
  when: quorumkv_plan.bootstrap
  run_once: true

- name: End the preview of a bootstrap
  ansible.builtin.meta: end_play
  when: quorumkv_previews_bootstrap

- name: Prepare the workstation
  ansible.builtin.import_tasks: workstation.yml

- name: Prepare the hosts and validate the changes
  ansible.builtin.import_tasks: prepare.yml

- name: Check the member's health
  quorumkv.cluster.member_health:
    running: "{{ quorumkv_validation.running | default(false) }}"
  register: quorumkv_health

- name: End the preview of a cluster that is down
  ansible.builtin.meta: end_play
  when: ansible_check_mode and not quorumkv_has_leader

- name: Start the cluster
  ansible.builtin.include_tasks: start_cluster.yml
  when: quorumkv_plan.bootstrap or not quorumkv_has_leader

- name: Record the cluster ID
  quorumkv.cluster.record:
    content: "{{ quorumkv_plan.record | combine({'id': quorumkv_plan.record.id | default(quorumkv_health.cluster_id)}) }}"
    without: "{{ [] if quorumkv_restoring | default(false) else ['restore'] }}"
  run_once: true

- name: Compare the inventory with the membership
  ansible.builtin.import_tasks: membership.yml

- name: Set join, which needs no restart
  quorumkv.cluster.member_config:
    settings: "{{ quorumkv_all_settings | combine(quorumkv_join) | to_json }}"
  diff: false
  when:
    - quorumkv_is_member and not ansible_check_mode
    - quorumkv_validation.changed and not quorumkv_pending
    - quorumkv_missing == [] # an unreachable host may be a mistake in the inventory

- name: Set up authentication
  ansible.builtin.import_tasks: authentication.yml

- name: Assign the member to a later play
  ansible.builtin.group_by:
    key: quorumkv_to_{{ quorumkv_step }}
  changed_when: false
  when: quorumkv_step != 'keep' and not ansible_check_mode and not quorumkv_missing

- name: Note the step that has to wait for the unreachable hosts
  ansible.builtin.set_fact:
    quorumkv_postponed: "{{ quorumkv_member.name }}: {{ quorumkv_step }}"
  when: quorumkv_step != 'keep' and quorumkv_missing != []

- name: Preview the later plays
  ansible.builtin.debug:
    msg: "Next step for {{ quorumkv_member.name }}: {{ quorumkv_step }}"
  changed_when: true
  when: quorumkv_step != 'keep' and ansible_check_mode
