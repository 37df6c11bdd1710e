# Leases expired despite keep-alives.
fails-on: e3aa914e
fails-with: sent keep-alives
members: 3
heartbeat: 100ms
election: 1s
secure: true
round-trip: 400ms
burst-value-bytes: 1000000
history-transactions: 600
