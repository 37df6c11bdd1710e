# The packages for Debian and for distributions with RPM. dist.sh sets the variables.
name: quorumkv
arch: ${GOARCH}
platform: linux
version: ${VERSION}
section: database
priority: optional
maintainer: QuorumKV maintainers <https://github.com/quorumkv/quorumkv>
vendor: QuorumKV
license: Apache-2.0
homepage: https://github.com/quorumkv/quorumkv
description: |
  Replicated key-value store that implements the etcd v3 API.
  quorumkv runs one member of a cluster, and quorumctl is the command-line client.

contents:
  - {src: "${PROGRAMS}/quorumkv", dst: /usr/bin/quorumkv, expand: true}
  - {src: "${PROGRAMS}/quorumctl", dst: /usr/bin/quorumctl, expand: true}
  - {src: "${SHARED}/quorumkv.service", dst: /usr/lib/systemd/system/quorumkv.service, expand: true}
  - {src: "${SHARED}/quorumkv-backup.service", dst: /usr/lib/systemd/system/quorumkv-backup.service, expand: true}
  - {src: "${SHARED}/quorumkv-snapshot.service", dst: /usr/lib/systemd/system/quorumkv-snapshot.service, expand: true}
  - {src: deploy/quorumkv-snapshot.timer, dst: /usr/lib/systemd/system/quorumkv-snapshot.timer, file_info: {mode: 0644}}
  - {src: "${SHARED}/man/", dst: /usr/share/man/man1/, type: tree, expand: true}
  - {src: "${SHARED}/completion/quorumctl.bash", dst: /usr/share/bash-completion/completions/quorumctl, expand: true}
  - {src: "${SHARED}/completion/quorumctl.fish", dst: /usr/share/fish/vendor_completions.d/quorumctl.fish, expand: true}
  - {src: "${SHARED}/completion/_quorumctl", dst: /usr/share/zsh/vendor-completions/_quorumctl, packager: deb, expand: true}
  - {src: "${SHARED}/completion/_quorumctl", dst: /usr/share/zsh/site-functions/_quorumctl, packager: rpm, expand: true}
  - {src: LICENSE, dst: /usr/share/doc/quorumkv/copyright, file_info: {mode: 0644}}
  - {src: deploy/package/sysusers.conf, dst: /usr/lib/sysusers.d/quorumkv.conf, file_info: {mode: 0644}}
  - {src: deploy/needrestart/quorumkv.conf, dst: /etc/needrestart/conf.d/quorumkv.conf, type: "config|noreplace", file_info: {mode: 0644}}
  - {src: deploy/package/default, dst: /etc/default/quorumkv, type: "config|noreplace", file_info: {mode: 0644}}
  - {src: deploy/package/config.yaml, dst: /etc/quorumkv/config.yaml, type: "config|noreplace", file_info: {mode: 0644}}

rpm:
  buildhost: localhost # the default, the name of the machine, is not reproducible

scripts:
  postinstall: deploy/package/installed.sh
  preremove: deploy/package/removing.sh
  postremove: deploy/package/removed.sh
