# The keys of the drill counted as evidence for the whole store.
members: 3
drill: failover
failure: no-hash
at: 0s
member: 3
# Commit 7115c3f4 (0.4.0) fails with "false pass".
