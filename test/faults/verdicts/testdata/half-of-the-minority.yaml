# The writes of a target that was not cut off counted as writes of the minority.
fails-on: f55bf04e
fails-with: false violation
members: 5
drill: split-brain
fault: partition
staging: partial
aftermath: recovery
election-timeout: 2s
