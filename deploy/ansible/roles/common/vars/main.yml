---
# Role variables take precedence over the inventory, so only --extra-vars can ask for these one-time actions.
quorumkv_replace: ""
quorumkv_adopt: ""
quorumkv_restore_from: ""
quorumkv_restore_host: ""
quorumkv_restore_time: ""
quorumkv_restore_options: []
quorumkv_confirm: ""
quorumkv_moved: ""

# What the first play has found. The action plugins read quorumkv_admin and quorumkv_members.
quorumkv_admin: "{{ hostvars[groups.quorumkv[0]].quorumkv_workstation }}"
quorumkv_members: "{{ groups.quorumkv | map('extract', hostvars, 'quorumkv_member') | list }}"
quorumkv_endpoints: "{{ quorumkv_members | map(attribute='client_url') | join(',') }}"
quorumkv_tls: "{{ quorumkv_admin.dir }}/tls"
quorumkv_marker: "# Managed by Ansible for the QuorumKV cluster {{ quorumkv_admin.cluster }}."
quorumkv_cluster_id: "{{ (lookup('ansible.builtin.file', quorumkv_admin.dir ~ '/cluster.json') | from_json).id }}"
quorumkv_missing: "{{ hostvars[groups.quorumkv[0]].quorumkv_plan.missing }}"
quorumkv_previews_bootstrap: "{{ ansible_check_mode and hostvars[groups.quorumkv[0]].quorumkv_plan.bootstrap }}"

quorumkv_package_source: "{{ quorumkv_package | quorumkv.cluster.package_file(quorumkv_admin.dist, quorumkv_installed.package_pattern) }}"
quorumkv_package_copy: /var/cache/quorumkv{{ quorumkv_package_source | splitext | last }}

# Ends a task whose connection hangs. The reboot module applies its timeout twice.
quorumkv_task_timeout: "{{ quorumkv_timeout | int + 2 * quorumkv_reboot_timeout | int }}"

quorumkv_url_host: "{{ '[' ~ quorumkv_address ~ ']' if ':' in quorumkv_address else quorumkv_address }}"
# On its own host, a name often resolves to a loopback address.
quorumkv_listen_host: "{{ quorumkv_url_host if quorumkv_address is search('^[0-9.]+$|:') else '0.0.0.0' }}"

quorumkv_newline: "\n"
