# Three ports of a proxy were taken for three members. That depended on the order of the connections.
members: 3
drill: failover
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 2s
haproxy: true
