# No write reveals that a remaining voter cannot save its vote.
fails-on: f55bf04e
fails-with: the stop was approved
members: 3
steps:
  - unwritable-directory on 2
idle: true
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
