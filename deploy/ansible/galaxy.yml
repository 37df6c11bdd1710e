---
# deploy/package/pack sets the version.
namespace: "quorumkv"
name: "cluster"
version: "0.0.0"
description: "Sets up, changes and reboots a QuorumKV cluster on hosts with systemd"
readme: "README.md"
authors: ["QuorumKV maintainers"]
license: ["Apache-2.0"]
tags: ["database", "infrastructure", "linux", "etcd"]
dependencies: {}
repository: "https://github.com/quorumkv/quorumkv"
