# The drill aborted after a fixed write gap of 5 s.
# Commit f55bf04e (0.3.0) fails with "did not pass".
members: 3
drill: failover
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 6s
etcd: true
