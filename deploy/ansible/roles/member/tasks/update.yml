---
- name: Install the package and the configuration
  ansible.builtin.import_tasks: install.yml
  vars:
    quorumkv_discovery: "{{ quorumkv_join }}"

- name: Protect the quorum
  ansible.builtin.import_tasks: can_stop.yml
  when: quorumkv_process.running and quorumkv_process.outdated

- name: Bring the member back
  block:
    - name: Start or restart the member
      ansible.builtin.systemd:
        name: quorumkv
        state: "{{ 'restarted' if quorumkv_process.outdated else 'started' }}"
        enabled: true
        daemon_reload: true
      timeout: "{{ quorumkv_timeout }}"

    - name: Wait until the member keeps up
      quorumkv.cluster.member_health:
        wait: "{{ quorumkv_timeout }}"
  rescue:
    - name: Read the server log
      ansible.builtin.command: journalctl --unit quorumkv --lines 12 --output cat --no-pager
      register: quorumkv_journal
      changed_when: false
      no_log: true # a member logs the token for drills that it has generated

    - name: Halt at the member that did not return
      ansible.builtin.assert:
        that: false
        fail_msg: "{{ quorumkv_journal.stdout_lines | reject('search', '(?i)token') | list + quorumkv_advice }}"
      vars:
        quorumkv_advice:
          - "{{ quorumkv_member.name }} did not return, so no further member was changed. The end of its log is above."
          - Correct the cause, or raise quorumkv_timeout, and run the playbook again. It repairs this member first.
