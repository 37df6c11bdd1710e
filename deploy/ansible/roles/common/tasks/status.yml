---
- name: Run quorumctl status
  quorumkv.cluster.quorumctl:
    argv: [status]
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_status
  changed_when: false
  when: not ansible_check_mode

- name: Show the status
  ansible.builtin.debug:
    msg: "{{ quorumkv_status.stdout_lines + ['', 'For the admin shell, run: . ' ~ (quorumkv_admin.dir ~ '/admin.sh') | quote] }}"
  when: not ansible_check_mode
