# Writes after the end of the partition counted as writes of the minority.
fails-on: f55bf04e
fails-with: false violation
members: 3
drill: split-brain
fault: partition
staging: ends-early
aftermath: recovery
election-timeout: 2s
lasts: 7s
