---
# Leadership can move during a run, so each member is asked when its turn comes.
- name: Ask whether the member leads
  quorumkv.cluster.member_health:
    wait: "{{ quorumkv_timeout }}"
  register: quorumkv_turn

- name: Leave the leader for the next play
  ansible.builtin.group_by:
    key: "{{ quorumkv_later }}"
  changed_when: false
  when: quorumkv_turn.leads
