# The writes of a target that was not cut off counted as writes of the minority.
# Commit f55bf04e (0.3.0) fails with "false violation".
members: 5
drill: split-brain
fault: partition
staging: partial
aftermath: recovery
election-timeout: 2s
