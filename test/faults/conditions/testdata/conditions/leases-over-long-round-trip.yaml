# Leases expired despite keep-alives.
# Commit e3aa914e (0.1.0) fails with "sent keep-alives".
members: 3
heartbeat: 100ms
election: 1s
secure: true
round-trip: 400ms
burst-value-bytes: 1000000
history-transactions: 600
