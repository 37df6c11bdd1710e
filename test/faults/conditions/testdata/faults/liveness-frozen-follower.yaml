# A follower with a frozen file system responded to heartbeats, and so kept a leader in office that could not commit.
# Without the first step, a busy machine can end the outage, because the leader then resigns as congested.
# Commit f55bf04e (0.3.0) fails with "etcd served".
members: 5
value-bytes: 2000
steps:
  - move-leader on 1
  - frozen-volume on 2 at 5s
  - cut-link on 1 to 3,4 at 10s
