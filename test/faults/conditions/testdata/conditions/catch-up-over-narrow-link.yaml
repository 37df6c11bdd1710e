# The follower did not catch up.
fails-on: e3aa914e
fails-with: has not caught up
members: 3
heartbeat: 100ms
election: 1s
bits-per-second: 3000000
burst-value-bytes: 1000000
history-transactions: 600
