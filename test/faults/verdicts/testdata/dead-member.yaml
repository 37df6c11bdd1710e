# The drill passed although the former leader had died after its round.
fails-on: f55bf04e
fails-with: false pass
members: 3
drill: failover
fault: sigkill
staging: right
aftermath: dead-member
election-timeout: 2s
