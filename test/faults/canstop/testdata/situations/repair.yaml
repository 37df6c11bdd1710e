# The only endpoint is rebuilding its data.
# Commit 7115c3f4 (0.4.0) fails with "does not say that the member is rebuilding".
members: 3
repair: true
one: 1
