# The quorum needed a full follower for a moment. It raised a NOSPACE alarm, and could not store the entry that it needed to clear it.
# The puts need that long to fill the preallocated WAL segment and the space of the ballast file.
fails-on: f55bf04e
fails-with: of the puts
members: 3
value-bytes: 300000
measure-after: 20s # etcd has no quorum until member 2 has replayed its WAL
steps:
  - low-disk 0MiB on 1
  - sigterm on 2 at 90s for 3s
