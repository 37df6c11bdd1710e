# The follower with little free space took over, and the cluster rejected puts.
# Commit 0fd1b59c (0.2.0) fails with "of the puts".
members: 5
value-bytes: 2000
steps:
  - low-disk 24MiB on 1
  - sigterm on 0 at 5s for 6s
