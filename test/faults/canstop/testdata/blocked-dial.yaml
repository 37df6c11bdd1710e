# One of the two remaining voters cannot dial the other.
# Commit 0fd1b59c (0.2.0) fails with "the stop was approved".
members: 3
steps:
  - blocked-dial on 2 to 1
idle: true
ask-after: 15s
ask: all
stop: 0
whole-zone: true
stop-with: sigterm
