# The first member bootstraps again on an empty directory, and keeps the cluster ID.
# Commit 7115c3f4 (0.4.0) fails with "doctor misses the split".
members: 3
split: wiped
one: 1
