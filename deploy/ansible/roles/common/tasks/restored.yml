---
- name: Record that the restore is finished
  quorumkv.cluster.record:
    content: "{{ quorumkv_admin.record }}"
    without: [restore]
  when: ansible_play_hosts_all is subset(ansible_play_hosts)
  run_once: true
