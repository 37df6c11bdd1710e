# The only endpoint is cut off from a majority that serves.
# Commit 7115c3f4 (0.4.0) fails with "reports an outage while a quorum serves".
members: 3
steps:
  - partition on 1
one: 1
