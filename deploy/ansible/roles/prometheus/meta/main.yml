---
galaxy_info:
  description: Writes the scrape configuration and the alert rules of a QuorumKV cluster
  author: QuorumKV maintainers
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms: [{name: Debian}]
dependencies:
  - role: quorumkv.cluster.common
