# No write reveals that a remaining voter's data volume is frozen, and its WAL still works.
# Commit 0fd1b59c (0.2.0) fails with "the stop was approved".
members: 3
steps:
  - frozen-data on 2
idle: true
ask-after: 15s
ask: all
stop: 0
stop-with: sigkill
