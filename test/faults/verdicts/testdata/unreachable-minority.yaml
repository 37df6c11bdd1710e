# The drill passed although no request reached the minority.
fails-on: f55bf04e
fails-with: false pass
members: 3
drill: split-brain
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 2s
