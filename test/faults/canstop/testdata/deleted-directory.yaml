# A remaining voter serves from deleted files.
fails-on: f55bf04e
fails-with: the stop was approved
members: 3
steps:
  - deleted-directory on 2
ask-after: 5s
ask: all
stop: 0
stop-with: sigterm
