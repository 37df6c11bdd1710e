---
- name: Protect another cluster's proxy
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: claim}
  vars: {quorumkv_file: /etc/haproxy/quorumkv.cfg}

- name: Look for HAProxy
  ansible.builtin.stat:
    path: /usr/sbin/haproxy
    get_checksum: false
  register: quorumkv_haproxy_program

- name: Install HAProxy
  ansible.builtin.package:
    name: haproxy
    update_cache: true
  when: not quorumkv_haproxy_program.stat.exists

- name: Find out how the members' names are resolved
  quorumkv.cluster.address_info:
    hosts: "{{ quorumkv_members | map(attribute='client_host') | list }}"
  register: quorumkv_addresses

- name: Write the configuration
  ansible.builtin.copy:
    content: |
      {{ quorumkv_marker }}
      {{ lookup('ansible.builtin.file', 'haproxy.cfg') | quorumkv.cluster.haproxy_servers(quorumkv_members, quorumkv_addresses.names) }}
    dest: /etc/haproxy/quorumkv.cfg
    mode: "0644"
    validate: /usr/sbin/haproxy -c -f %s

- name: Install the systemd unit
  ansible.builtin.copy:
    src: quorumkv-haproxy.service
    dest: /etc/systemd/system/quorumkv-haproxy.service
    mode: "0644"

- name: Run the proxy
  ansible.builtin.import_role: {name: quorumkv.cluster.common, tasks_from: service}
  vars:
    quorumkv_unit: quorumkv-haproxy
    quorumkv_unit_files: [/usr/sbin/haproxy, /etc/haproxy/quorumkv.cfg, /etc/systemd/system/quorumkv-haproxy.service]

- name: Require a proxy that works
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode
