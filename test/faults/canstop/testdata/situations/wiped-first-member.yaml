# The first member bootstraps again on an empty directory, and keeps the cluster ID.
fails-on: 7115c3f4
fails-with: doctor misses the split
members: 3
split: wiped
one: 1
