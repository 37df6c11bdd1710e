apiVersion: v2
name: quorumkv
description: A replicated key-value store that implements the etcd v3 API
type: application
version: 0.6.0
appVersion: "0.5.0"
kubeVersion: ">=1.27.0-0"
