---
- name: Ask whether authentication is enabled
  quorumkv.cluster.quorumctl:
    argv: [auth, status, --write-out=json]
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_auth_status
  changed_when: false
  check_mode: false
  run_once: true

- name: Change the authentication
  when: quorumkv_auth | bool != quorumkv_auth_status.json.enabled | default(false)
  run_once: true
  vars:
    quorumkv_may_enable: "{{ quorumkv_auth | bool and 'bootstrap' in quorumkv_plan.record }}"
  block:
    - name: Create the user root
      ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: root_user}
      vars: {quorumkv_user: root}
      when: quorumkv_may_enable

    - name: Enable authentication
      quorumkv.cluster.quorumctl:
        argv: [auth, enable]
        wait: "{{ quorumkv_timeout }}"
      when: quorumkv_may_enable

    - name: Leave authentication to the operator
      ansible.builtin.debug:
        msg: >-
          Authentication stays {{ 'disabled' if quorumkv_auth | bool else 'enabled' }}. The playbook enables it only on a cluster that it
          has created, and never disables it. See docs/authentication.md.
      when: not quorumkv_may_enable
