---
- name: Protect the quorum
  ansible.builtin.import_tasks: can_stop.yml

- name: Reboot the host
  ansible.builtin.reboot:
    reboot_timeout: "{{ quorumkv_reboot_timeout }}"

- name: Wait until the member keeps up
  quorumkv.cluster.member_health:
    wait: "{{ quorumkv_timeout }}"
    advice: [No further host was rebooted. Read `journalctl -u quorumkv` on this host.]
