---
- name: Protect another configuration
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: claim}
  vars:
    quorumkv_file: "{{ quorumkv_prometheus_dir }}/scrape.yml"

- name: Protect newer files
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: compared}

- name: Install the alert rules
  ansible.builtin.copy:
    src: quorumkv.rules.yml
    dest: "{{ quorumkv_prometheus_dir }}/"
    mode: "0644"
    directory_mode: "0755"

- name: Install the certificates
  ansible.builtin.copy:
    src: "{{ quorumkv_admin.trust_dir if item == 'ca.crt' else quorumkv_tls }}/{{ item }}"
    dest: "{{ quorumkv_prometheus_dir }}/{{ item }}"
    group: "{{ quorumkv_prometheus_group }}"
    mode: "0640"
  loop: [ca.crt, client-prometheus.key, client-prometheus.crt]
  diff: false
  when: not ansible_check_mode or (quorumkv_tls ~ '/' ~ item) is exists

- name: Write the targets
  ansible.builtin.copy:
    content: "{{ [{'targets': item.targets, 'labels': {'cluster': quorumkv_admin.cluster}}] | to_nice_json }}"
    dest: "{{ quorumkv_prometheus_dir }}/{{ item.file }}"
    mode: "0644"
  loop:
    - file: members.json
      targets: "{{ quorumkv_members | map(attribute='client_address') | list }}"
    - file: backups.json
      targets: "{{ groups.quorumkv_backup | default([]) | map('extract', hostvars) | map('quorumkv.cluster.backup_target') | list }}"

- name: Write the scrape configuration
  ansible.builtin.template:
    src: scrape.yml.j2
    dest: "{{ quorumkv_prometheus_dir }}/scrape.yml"
    mode: "0644"

- name: Read the members' metrics with Prometheus's certificate
  quorumkv.cluster.request_info:
    urls: "{{ quorumkv_members | map(attribute='client_url') | map('trim', '/') | product(['/metrics']) | map('join') | list }}"
    ca: "{{ lookup('ansible.builtin.file', quorumkv_admin.trust_dir ~ '/ca.crt') }}"
    identity: "{{ query('ansible.builtin.file', quorumkv_identity ~ '.crt', quorumkv_identity ~ '.key') | join(quorumkv_newline) }}"
    wait: "{{ quorumkv_timeout }}"
    advice: Prometheus cannot scrape any member. Open the members' client port to this host.
  vars:
    quorumkv_identity: "{{ quorumkv_tls }}/client-prometheus"
  when: not ansible_check_mode
