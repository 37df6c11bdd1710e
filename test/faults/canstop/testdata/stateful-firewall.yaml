# The open connections work, but no member could reconnect.
fails-on: f55bf04e
fails-with: the stop was approved
members: 3
steps:
  - stateful-firewall on all
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
