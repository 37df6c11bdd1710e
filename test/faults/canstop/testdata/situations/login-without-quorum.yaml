# top logged in at one endpoint, which had no quorum, and gave up although another endpoint accepts the password.
members: 3
steps:
  - sigkill on 2
security: password
split: forced
one: 2
