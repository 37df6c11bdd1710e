# Watches that survived the isolation of their member on etcd ended, or got other events.
# Commit 0fd1b59c (0.2.0) fails with "on member 2".
members: 3
steps:
  - partition on 2
duration: 22s
passwords: true
notify: 1s
delay: 0s
before: [rare, add-role, busy, compact-older, other]
during: [other, compact, busy, busy, rare, compact, busy, compact-older, other]
after: [busy, busy, election, compact, busy]
actors:
  - a0 watch rare with clientv3 3.4 on member 0, notify-progress, deletes
  - a1 watch rare with clientv3 3.4 on member 1, revision, previous
  - a2 watch busy with clientv3 3.4 on member 2, fragment, deletes
  - a3 watch idle with clientv3 3.4 on member 0, notify-progress
  - a4 lock a4 with clientv3 3.4 on member 1
  - a5 watch busy with clientv3 3.4 on member 2, one-endpoint, require-leader, revision, request-progress, created, deletes, shared
  - a6 campaign a6 with clientv3 3.4 on member 0, one-endpoint
  - a7 campaign a7 with clientv3 3.4 on member 1
  - a8 observe election with clientv3 3.4 on member 2
  - a9 watch busy with clientv3 3.4 on member 0, previous, deletes
  - a10 watch rare with clientv3 3.4 on member 1, one-endpoint, previous, created
  - a11 campaign a11 with clientv3 3.4 on member 2
  - a12 watch rare with clientv3 3.4 on member 0, require-leader, created
  - a13 watch rare with clientv3 3.4 on member 1, revision, created, shared
  - a14 campaign a14 with clientv3 3.4 on member 2
  - a15 watch busy with clientv3 3.4 on member 0, notify-progress, shared
  - a16 watch idle with clientv3 3.4 on member 1, one-endpoint, require-leader, fragment
  - a17 campaign a17 with clientv3 3.4 on member 2
  - a18 watch rare with clientv3 3.5 on member 0, request-progress, fragment, deletes
  - a19 campaign a19 with clientv3 3.5 on member 1
  - a20 watch idle with clientv3 3.5 on member 2, one-endpoint, require-leader, previous, created, shared
  - a21 watch rare with clientv3 3.5 on member 0, revision, fragment
  - a22 watch busy with clientv3 3.5 on member 1, previous, created, shared
  - a23 watch busy with clientv3 3.5 on member 2, previous
  - a24 watch idle with clientv3 3.5 on member 0, one-endpoint, require-leader, request-progress
  - a25 watch busy with clientv3 3.5 on member 1, notify-progress, request-progress, deletes
  - a26 watch busy with clientv3 3.5 on member 2, previous, fragment
  - a27 watch rare with clientv3 3.5 on member 0, revision
  - a28 lock a28 with clientv3 3.5 on member 1
  - a29 watch rare with clientv3 3.5 on member 2, one-endpoint, require-leader, request-progress, fragment
  - a30 watch idle with clientv3 3.5 on member 0, previous, deletes
  - a31 watch busy with clientv3 3.5 on member 1, one-endpoint, request-progress
  - a32 observe election with clientv3 3.5 on member 2
  - a33 watch rare with clientv3 3.5 on member 0, previous, notify-progress, request-progress, deletes, shared
  - a34 watch rare with clientv3 3.5 on member 1, created, fragment, deletes, shared
  - a35 observe election with clientv3 3.5 on member 2
  - a36 observe election with clientv3 3.6 on member 0
  - a37 watch idle with clientv3 3.6 on member 1, one-endpoint, notify-progress
  - a38 observe election with clientv3 3.6 on member 2
  - a39 watch busy with clientv3 3.6 on member 0, one-endpoint, notify-progress, shared
  - a40 campaign a40 with clientv3 3.6 on member 1
  - a41 watch idle with clientv3 3.6 on member 2, one-endpoint, previous, created, fragment, deletes
  - a42 watch idle with clientv3 3.6 on member 0, revision, previous, shared
  - a43 watch rare with clientv3 3.6 on member 1, revision, notify-progress, deletes
  - a44 watch busy with clientv3 3.6 on member 2, previous, notify-progress
  - a45 watch idle with clientv3 3.6 on member 0, one-endpoint, notify-progress, request-progress
  - a46 watch rare with clientv3 3.6 on member 1, request-progress, fragment
  - a47 lock a47 with clientv3 3.6 on member 2
  - a48 observe election with clientv3 3.6 on member 0
  - a49 observe election with clientv3 3.6 on member 1
  - a50 watch rare with clientv3 3.6 on member 2, require-leader, revision, notify-progress, created
  - a51 watch rare with clientv3 3.6 on member 0
  - a52 watch idle with clientv3 3.6 on member 1, one-endpoint, deletes
  - a53 watch idle with clientv3 3.6 on member 2, require-leader, notify-progress, request-progress
  - a54 campaign a54 with clientv3 3.7 on member 0, require-leader
  - a55 watch busy with clientv3 3.7 on member 1, revision, request-progress
  - a56 watch busy with clientv3 3.7 on member 2, one-endpoint, deletes
  - a57 watch busy with clientv3 3.7 on member 0, one-endpoint, created, deletes
  - a58 watch idle with clientv3 3.7 on member 1, require-leader, notify-progress, fragment
  - a59 watch idle with clientv3 3.7 on member 2, created
  - a60 watch busy with clientv3 3.7 on member 0, one-endpoint, shared
  - a61 watch idle with clientv3 3.7 on member 1, revision, notify-progress, deletes
  - a62 watch rare with clientv3 3.7 on member 2, require-leader, notify-progress, deletes
  - a63 watch rare with clientv3 3.7 on member 0, revision, notify-progress
  - a64 observe election with clientv3 3.7 on member 1, require-leader
  - a65 watch rare with clientv3 3.7 on member 2, fragment
  - a66 lock a66 with clientv3 3.7 on member 0
  - a67 observe election with clientv3 3.7 on member 1
  - a68 lock a68 with clientv3 3.7 on member 2
  - a69 watch busy with clientv3 3.7 on member 0, revision, request-progress
  - a70 watch busy with clientv3 3.7 on member 1, fragment, deletes
  - a71 observe election with clientv3 3.7 on member 2
