apiVersion: v2
name: etcd
version: 0.0.0
description: A substitute for Bitnami's etcd chart. It has the same object names, URLs, paths and user, but starts etcd without a script.
