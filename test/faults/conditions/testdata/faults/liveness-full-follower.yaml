# The quorum needed a full follower for a moment. It raised a NOSPACE alarm, and could not store the entry that it needed to clear it.
# Commit f55bf04e (0.3.0) fails with "of the puts".
members: 3
value-bytes: 2000
bulk-mib: 100 # more than the preallocated WAL segment and the ballast file
measure-after: 10s # etcd has no quorum until member 2 has replayed its WAL
steps:
  - low-disk 0MiB on 1
  - sigterm on 2 at 60s for 3s
