# The drill passed although the former leader had died after its round.
# Commit f55bf04e (0.3.0) fails with "false pass".
members: 3
drill: failover
fault: sigkill
staging: right
aftermath: dead-member
election-timeout: 2s
