# The remaining quorum needs a voter whose syncs are too slow for an election. The plan does not fail on 0.2.0.
# Commit 6d3258d8 fails with "the stop was approved".
members: 3
steps:
  - slow-syncs 1200ms on 2
ask-after: 5s
ask: 2
stop: 0
stop-with: sigkill
