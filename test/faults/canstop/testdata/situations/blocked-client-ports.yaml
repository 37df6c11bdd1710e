# Two of three endpoints drop their clients' packets.
# Commit 7115c3f4 (0.4.0) fails with "approves stopping the last member".
members: 3
blocked: 1,2
one: 0
