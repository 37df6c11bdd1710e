# Granted leases counted as evidence, and the drill ended before one was overdue.
members: 3
drill: failover
failure: endless-lease
at: 0s
member: 0
# Commit 7115c3f4 (0.4.0) fails with "false pass".
