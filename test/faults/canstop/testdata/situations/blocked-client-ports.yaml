# Two of three endpoints drop their clients' packets.
fails-on: 7115c3f4
fails-with: approves stopping the last member
members: 3
blocked: 1,2
one: 0
