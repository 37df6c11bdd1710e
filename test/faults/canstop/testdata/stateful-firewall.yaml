# The open connections work, but no member could reconnect.
# Commit f55bf04e (0.3.0) fails with "the stop was approved".
members: 3
steps:
  - stateful-firewall on all
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
