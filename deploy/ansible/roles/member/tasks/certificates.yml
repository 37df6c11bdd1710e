---
# The CA comes before the CRL, so that a CA is never trusted without its revocations when a rotation ends.
- name: Install the certificates, which needs no restart
  ansible.builtin.copy:
    src: "{{ quorumkv_admin.trust_dir if item.dest.startswith('ca.') else quorumkv_tls }}/{{ item.src }}"
    dest: /etc/quorumkv/{{ item.dest }}
    group: quorumkv
    mode: "{{ item.mode }}"
  loop:
    - {src: ca.crt, dest: ca.crt, mode: "0644"}
    - {src: ca.crl, dest: ca.crl, mode: "0644"}
    - {src: "{{ quorumkv_member.name }}.key", dest: member.key, mode: "0640"}
    - {src: "{{ quorumkv_member.name }}.crt", dest: member.crt, mode: "0644"}
  loop_control:
    label: "{{ item.dest }}"
  diff: false
  when:
    - item.src in quorumkv_certificates.checksums # a preview issues none
    - quorumkv_certificates.checksums[item.src] != quorumkv_host.checksums.get(item.dest) or not quorumkv_host.active
