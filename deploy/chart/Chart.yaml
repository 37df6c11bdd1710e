apiVersion: v2
name: quorumkv
description: A replicated key-value store that implements the etcd v3 API
type: application
version: 0.5.1
appVersion: "0.4.1"
kubeVersion: ">=1.27.0-0"
