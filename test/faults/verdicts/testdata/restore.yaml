# A restore that raised the revision was taken for a compaction.
# Commit f55bf04e (0.3.0) fails with "lost writes".
members: 3
drill: observe
fault: sigkill
staging: none
aftermath: restore
election-timeout: 2s
foreign-writes-and-compactions: true
