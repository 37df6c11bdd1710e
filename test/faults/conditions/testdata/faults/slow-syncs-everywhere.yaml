# Elections did not end.
fails-on: 0fd1b59c
fails-with: etcd served
members: 3
value-bytes: 2000
steps:
  - slow-syncs 1200ms on all
