# Elections did not end.
# Commit 0fd1b59c (0.2.0) fails with "etcd served".
members: 3
value-bytes: 2000
steps:
  - slow-syncs 1200ms on all
