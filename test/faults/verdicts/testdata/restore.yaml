# A restore that raised the revision was taken for a compaction.
fails-on: f55bf04e
fails-with: lost writes
members: 3
drill: observe
fault: sigkill
staging: none
aftermath: restore
election-timeout: 2s
foreign-writes-and-compactions: true
