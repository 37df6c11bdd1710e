# A remaining voter serves from deleted files.
# Commit f55bf04e (0.3.0) fails with "the stop was approved".
members: 3
steps:
  - deleted-directory on 2
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
