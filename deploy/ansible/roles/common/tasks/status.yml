---
- name: Run quorumctl status
  quorumkv.cluster.quorumctl:
    argv: [status]
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_status
  changed_when: false
  when: not ansible_check_mode

- name: Look for certificates that expire soon
  quorumkv.cluster.due_certificates:
    renew_days: "{{ quorumkv_renew_days }}"
  register: quorumkv_due
  when: not ansible_check_mode

- name: Show the status
  ansible.builtin.debug:
    msg: "{{ quorumkv_status.stdout_lines + quorumkv_due.lines }}"
  when: not ansible_check_mode

- name: Show how to set up the admin shell
  quorumkv.cluster.print_commands:
    title: "For the admin shell, run:"
    commands: [". {{ (quorumkv_admin.dir ~ '/admin.sh') | quote }}"]
  when: not ansible_check_mode

- name: Report the hosts that the run has left out
  ansible.builtin.assert:
    that: quorumkv_missing == []
    fail_msg:
      - "{{ quorumkv_missing | join(', ') }} is unreachable. The other hosts have the current certificates and CRL."
      - "No member was restarted or added. Postponed steps: {{ quorumkv_steps | join(', ') or 'none' }}."
      - Run the playbook again as soon as the host returns, because until then it accepts certificates that were revoked meanwhile.
      - If the host is permanently lost, put a new host in the inventory instead, and run `quorumctl member remove NAME`.
    quiet: true
  vars:
    quorumkv_steps: >-
      {{ groups.quorumkv | map('extract', hostvars) | selectattr('quorumkv_postponed', 'defined') | map(attribute='quorumkv_postponed') | list }}
