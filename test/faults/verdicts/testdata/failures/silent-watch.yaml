# A missing event was found only if a later one arrived.
members: 3
drill: failover
failure: silent-watch
at: 1s
member: 2
# Commit 7115c3f4 (0.4.0) fails with "false pass".
