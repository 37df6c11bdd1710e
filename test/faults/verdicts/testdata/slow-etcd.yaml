# The drill aborted after a fixed write gap of 5 s.
fails-on: f55bf04e
fails-with: did not pass
members: 3
drill: failover
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 6s
etcd: true
