# A leader with a hung disk could not admit a follower that had restarted, and stayed in office. The other follower was not chosen as its
# successor for five minutes, because it had lost the leadership twice.
# Commit f55bf04e (0.3.0) fails with "of the puts".
members: 3
value-bytes: 2000
steps:
  - restart-as-leader 2x on 0 for 20s
  - move-leader on 1 at 20s
  - sigterm on 2 at 25s for 3s
  - hung-syncs on 1 at 27s
