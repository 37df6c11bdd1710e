# Members that were short of CPU time closed working connections, and could not open new ones. No release had this fault.
# The plan fails on commit 1d920274 only if the machine is busy.
members: 5
value-bytes: 2000
steps:
  - no-handshakes on 1
  - cpu-starvation 1200ms on all at 5s
