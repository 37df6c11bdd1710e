# No write reveals that a remaining voter's file system is frozen.
# Commit 0fd1b59c (0.2.0) fails with "the stop was approved".
members: 3
steps:
  - hung-syncs on 0
  - frozen-volume on 2
idle: true
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
