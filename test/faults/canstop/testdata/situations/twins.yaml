# Three servers with the default name and peer URL have one cluster ID, member ID and term.
# Commit 7115c3f4 (0.4.0) fails with "endpoint health misses the split".
members: 3
split: twins
one: 0
