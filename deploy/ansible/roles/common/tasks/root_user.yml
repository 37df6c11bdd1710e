---
- name: Look up the user {{ quorumkv_user }}
  quorumkv.cluster.quorumctl:
    argv: [user, get, "{{ quorumkv_user }}", --write-out=json]
    accept: user name not found
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_account
  changed_when: false
  check_mode: false
  run_once: true

- name: Create the user and grant it the role root
  quorumkv.cluster.quorumctl:
    argv: "{{ item }}"
    accept: already exists
    wait: "{{ quorumkv_timeout }}"
  loop:
    - [user, add, "{{ quorumkv_user }}", --no-password]
    - [user, grant-role, "{{ quorumkv_user }}", root]
  when: "'root' not in quorumkv_account.json.roles | default([])"
  run_once: true
