---
# HAProxy uses every member until its first checks have failed.
- name: Run HAProxy's health checks
  quorumkv.cluster.request_info:
    urls: "{{ quorumkv_members | quorumkv.cluster.check_urls }}"
    wait: "{{ quorumkv_timeout }}"
    advice: The proxy serves no request, because this host cannot check any member. Open the members' metrics port to this host.

# The certificate belongs to no user, so it gives no access to keys while authentication is enabled.
- name: Send a request through the proxy
  quorumkv.cluster.request_info:
    urls: [https://127.0.0.1:23790/readyz/linearizable_read]
    ca: "{{ lookup('ansible.builtin.file', quorumkv_admin.trust_dir ~ '/ca.crt') }}"
    identity: "{{ query('ansible.builtin.file', quorumkv_identity ~ '.crt', quorumkv_identity ~ '.key') | join(quorumkv_newline) }}"
    wait: "{{ quorumkv_timeout }}"
    advice: The proxy serves no request. Open the members' client port to this host, and read `journalctl -u quorumkv-haproxy`.
  vars:
    quorumkv_identity: "{{ quorumkv_tls }}/client-proxy-check"
  when: (quorumkv_identity ~ '.key') is exists # not if another tool has the CA's key
