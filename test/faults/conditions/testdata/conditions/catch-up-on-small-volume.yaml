# The cluster rejected puts during a follower's catch-up.
# Commit e3aa914e (0.1.0) fails with "database space exceeded".
members: 3
heartbeat: 100ms
election: 1s
volume-bytes: 503316480 # 480 MiB
burst-value-bytes: 100000
history-transactions: 20
