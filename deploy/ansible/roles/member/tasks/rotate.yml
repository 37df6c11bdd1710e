---
- name: Enter the stage
  quorumkv.cluster.rotation:
    stage: "{{ quorumkv_stage }}"
    clients: "{{ quorumkv_clients }}"
    moved: "{{ quorumkv_moved }}"
  register: quorumkv_rotation
  run_once: true

- name: Skip a stage that an earlier run has finished
  ansible.builtin.meta: end_play
  when: quorumkv_rotation.passed

- name: Read the workstation's directories again
  ansible.builtin.import_tasks: admin.yml

- name: Prepare the workstation
  ansible.builtin.import_tasks: workstation.yml

- name: Install the certificates
  ansible.builtin.import_tasks: certificates.yml

- name: Wait until the member has loaded the files
  quorumkv.cluster.rotation_check:
    wait: "{{ quorumkv_timeout }}"

- name: Require a healthy member
  quorumkv.cluster.member_health:
    wait: "{{ quorumkv_timeout }}"
