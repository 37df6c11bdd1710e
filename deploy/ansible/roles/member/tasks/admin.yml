---
- name: Inspect the workstation
  quorumkv.cluster.workstation:
    cluster: "{{ quorumkv_cluster }}"
    dir: "{{ quorumkv_admin_dir }}"
    dist: "{{ quorumkv_dist }}"
    program: "{{ quorumkv_ctl }}"
  register: quorumkv_workstation
  run_once: true
