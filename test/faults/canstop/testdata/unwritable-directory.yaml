# No write reveals that a remaining voter cannot save its vote.
# Commit f55bf04e (0.3.0) fails with "the stop was approved".
members: 3
steps:
  - unwritable-directory on 2
idle: true
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
