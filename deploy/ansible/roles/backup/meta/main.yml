---
galaxy_info:
  description: Runs the continuous backup of a QuorumKV cluster
  author: QuorumKV maintainers
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms: [{name: Debian}]
dependencies:
  - role: quorumkv.cluster.common
