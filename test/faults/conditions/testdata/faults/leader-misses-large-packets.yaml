# The leader kept leading, and forwarded puts timed out.
# Commit 0fd1b59c (0.2.0) fails with "of the puts".
members: 5
value-bytes: 2000
steps:
  - cpu-starvation 50ms on all
  - inbound-mtu-hole on 0 at 5s
