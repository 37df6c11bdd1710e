# Write gaps were measured only within the rounds.
members: 3
drill: failover
failure: outage
at: 9s
member: 0
# Commit 7115c3f4 (0.4.0) fails with "false pass".
