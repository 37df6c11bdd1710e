---
- name: Stop the service, which has no data
  ansible.builtin.systemd:
    name: quorumkv
    state: stopped

# All of them go before the first host joins, because a voter that is down can block an addition.
- name: Remove the members named in quorumkv_replace
  quorumkv.cluster.quorumctl:
    argv: [member, remove, "{{ item }}"]
    accept: member not found
    wait: "{{ quorumkv_timeout }}"
  loop: "{{ quorumkv_membership.remove }}"
  when: inventory_hostname == groups.quorumkv_to_join[0]

- name: Add the member
  quorumkv.cluster.quorumctl:
    argv:
      - member
      - add
      - "{{ quorumkv_member.name }}"
      - --peer-urls={{ quorumkv_member.peer_urls | join(',') }}
      - --learner={{ quorumkv_member.observer | lower }}
    accept: Peer URLs already exists
    wait: "{{ quorumkv_timeout }}"
  when: inventory_hostname in quorumkv_membership.add

- name: Start the member
  ansible.builtin.import_tasks: update.yml
