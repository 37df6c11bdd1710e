# The optional package that provides etcd's program names. dist.sh sets the variables.
name: quorumkv-etcd
arch: all
platform: linux
version: ${VERSION}
section: database
priority: optional
maintainer: QuorumKV maintainers <https://github.com/quorumkv/quorumkv>
vendor: QuorumKV
license: Apache-2.0
homepage: https://github.com/quorumkv/quorumkv
description: |
  QuorumKV under the names etcd, etcdctl and etcdutl.
  This package contains only symbolic links, for scripts and installers that call etcd's programs.

depends: [quorumkv]
# Debian has etcd-server and etcd-client, Fedora has etcd, and SUSE has etcd, etcdctl and etcdutl.
conflicts: [etcd, etcd-server, etcd-client, etcdctl, etcdutl]

contents:
  - {src: quorumkv, dst: /usr/bin/etcd, type: symlink}
  - {src: quorumctl, dst: /usr/bin/etcdctl, type: symlink}
  - {src: quorumctl, dst: /usr/bin/etcdutl, type: symlink}
  - {src: LICENSE, dst: /usr/share/doc/quorumkv-etcd/copyright, file_info: {mode: 0644}}

rpm:
  buildhost: localhost # the default, the name of the machine, is not reproducible
