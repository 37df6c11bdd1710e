# Writes after the end of the partition counted as writes of the minority.
# Commit f55bf04e (0.3.0) fails with "false violation".
members: 3
drill: split-brain
fault: partition
staging: ends-early
aftermath: recovery
election-timeout: 2s
lasts: 7s
