# Three servers with the default name and peer URL have one cluster ID, member ID and term.
fails-on: 7115c3f4
fails-with: endpoint health misses the split
members: 3
split: twins
one: 0
