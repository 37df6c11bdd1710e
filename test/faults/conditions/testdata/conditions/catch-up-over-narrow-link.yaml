# The follower did not catch up.
# Commit e3aa914e (0.1.0) fails with "has not caught up".
members: 3
heartbeat: 100ms
election: 1s
bits-per-second: 3000000
burst-value-bytes: 1000000
history-transactions: 600
