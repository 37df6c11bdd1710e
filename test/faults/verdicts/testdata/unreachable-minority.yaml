# The drill passed although no request reached the minority.
# Commit f55bf04e (0.3.0) fails with "false pass".
members: 3
drill: split-brain
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 2s
