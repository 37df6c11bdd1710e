// Package conditions runs one ordinary workload on QuorumKV and on etcd in poor conditions, and fails if etcd completes a step and QuorumKV
// does not. It also injects random faults into both, and fails if only etcd keeps serving. It needs root, memory and I/O cgroups,
// TUN and loop devices, util-linux and mkfs.ext4.
//
//	make suite NAME=conditions                            # the stored plans and 16 seeds, two at a time
//	make suite NAME=conditions SEEDS=3,10..20 PARALLEL=4  # these seeds, four at a time
//	make suite NAME=conditions SEEDS=3 LOGS=logs          # keeps the server logs
//	make suite NAME=random-faults                         # the stored plans and a seed for each fault
//	make suite NAME=random-faults SEEDS=1..20             # these seeds, which take about 45 s each and little CPU time
//	make suite NAME=random-faults SEEDS=1..10 OLD=6487ac05
//
// OLD compares that release, instead of etcd, with a cluster that mixes it with the current build.
// Only neighbouring releases can be mixed.
//
// Package testbed describes plans and the other options. The default seeds are derived from QUORUMKV_SEED_BASE.
//
// choice_test.go turns a seed into conditions, and sizes_test.go scales the workload to them. system_test.go sets up a cluster on the
// testbed. The steps are in clients_test.go and maintenance_test.go, and verdict_test.go compares their results.
//
// The tests do not cover speed, short outages, or faults under heavy load.
//
// # Conditions
//
//   - 1, 3 or 5 members.
//   - Between members: a round trip of 30 to 1,100 ms and below half of the election timeout, 1 to 10 Mbit/s, and 0.5 to 5% packet loss in
//     each direction.
//   - A memory limit of 128 to 512 MiB for each member.
//   - Data on the machine's disk, on an ext4 volume of 448 or 480 MiB that becomes about half full, or on a tmpfs that counts against the
//     memory limit.
//   - A heartbeat interval and an election timeout from 50 and 500 ms to 500 and 5,000 ms.
//   - No security, or mTLS on both ports with password authentication.
//
// Any eight consecutive seeds include a delay, a narrow link, packet loss, a memory limit, a small volume, a tmpfs and other timeouts. Each
// seed adds further conditions at random. A seed does not determine the timing or the lost packets.
//
// # Steps
//
// The steps are: bootstrap, puts, a burst of 100 puts, watches, leases, locks, filling the store, lists, a snapshot, overwriting keys,
// compaction with defragmentation, a restart and a kill, and a follower's catch-up from a snapshot while puts continue. A step has three
// minutes. A request is sent up to four times after a timeout or a change of leader, but a rejection fails the step, and so does a member
// that exits. A step that etcd fails is not compared, and a seed fails if that leaves fewer than half of the steps.
//
// # Faults
//
// A fault seed (plan_test.go) draws 3 or 5 members and up to four steps from the testbed's faults of processes, links and disks. Each step
// has a strength or a duration, and applies to the first leader, a follower or every member. The steps begin 5 s apart.
//
// Clients with all endpoints send puts, linearizable gets and keep-alives. Clients with one endpoint put on the first leader, and put and
// watch on a follower, unless a fault singles out that member. Each sends four requests a second with a deadline of 10 s, and the 30 s
// from the start of the last fault are compared (outcome_test.go). A seed fails, and keeps its server logs, in these cases:
//
//   - etcd serves at least 75% of one client's requests, and QuorumKV is more than 25 percentage points behind.
//   - etcd serves at least 50%, and QuorumKV fewer than half as many.
//   - A member exits only in QuorumKV.
//   - A member of QuorumKV does not serve within a minute after the faults.
//
// known_test.go lists the only exemptions, and every run prints them. If requests failed while the machine stalled the test process
// for half a second, the seed runs again, at most twice, and its last run decides.
package conditions
