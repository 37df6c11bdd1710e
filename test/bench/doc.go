// Command bench compares QuorumKV with etcd: it runs the same load on three members of each, on this machine. Absolute numbers say as much
// about the machine as about the servers, so the ratios matter most. Run "make build" first, and then these commands in the directory test. They
// change no page of the manual, and only the cloud rows need root. The rows tool-* are the modes of etcd's benchmark tool.
//
//	go run ./bench                                   # the published rows, about an hour; needs root
//	go run ./bench -all                              # all rows at full size, about 140 minutes
//	go run ./bench -list                             # the names of the rows
//	go run ./bench -rows put-1000,range-1000 -rounds 3
//	go run ./bench -quick                            # the first rows, two minutes
//	go run ./bench -rows put-1000 -rounds 1 -duration 10s -systems quorumkv -profiles ../profiles
//	go run ./bench -everyday -members 5 -secure      # ordinary operations, here on five members with mTLS and authentication
//	go run ./bench -isolation -rounds 1              # a base load beside heavy clients
//	go run ./bench -cloud -rounds 1                  # limited disks, bulk writers and resuming watches; needs root
//	go run ./bench -rows k8s -profile-duration 20m   # the load of 5,000 Kubernetes nodes at full size: 65 minutes and 25 GB of disk
//	go run ./bench -capacity 30                      # the capacity test with 30 GB of values
//	go run ./bench -growth                           # cost by keys, members, value size and clients, as charts
//
// QUORUMKV_BIN selects another build. With -systems quorumkv, etcd is neither built nor started. The report goes to stdout as Markdown, and
// the progress to stderr. rows.go lists the rows and their targets, and document.go the published tables.
//
// "make bench" passes the flags in BENCH, and updates docs/benchmarks.md and the README. BENCH=-resume continues an interrupted run. In a git
// worktree, name the build with VERSION=NAME. The cloud rows need Linux, and TMPDIR on ext4 or XFS. -profiles records the leader and one follower.
//
// # Method
//
// docs/benchmarks.md has the general method. These details are in addition:
//
//   - A different system starts each round, and pending disk writes are flushed between measurements. A "fresh" row starts a new cluster
//     for each round and runs it alone. In the other rows, both clusters are running and one is idle.
//   - A single client of package h2 connects to the leader. Multiple clients share up to 100 connections to all members, and each waits for
//     a response before it sends its next request. Writes at a fixed rate do not wait.
//   - Package h2 sends pre-encoded requests, and needs a fraction of the CPU time of gRPC's client. Throughput is therefore higher than
//     with etcd's tool.
//   - The store has 10,000 keys unless the row says otherwise. Values are incompressible, except for Kubernetes objects and in the
//     everyday rows.
//   - Server CPU is the time of all members together, from /proc/PID/stat. Memory is heap and stacks, from /proc/PID/status.
//   - The rows with mTLS encrypt and authenticate all client and peer connections with P-256 certificates.
//   - A restart or a catch-up is complete when the member responds to a linearizable read that includes all writes.
//   - The echo server is etcd's KV service with nothing behind it, which shows the cost of gRPC alone. Its heap is small and is collected
//     often, so its throughput varies more than a real store's. The bare cluster adds only round trips and syncs. See package echo.
//
// # Updating published rows
//
//	make bench BENCH='-update -rows cloud-compact,cloud-bulk -rounds 5'
//
// This measures the rows at the published size, replaces them in results.csv, and regenerates the tables from that file. Without -rows,
// nothing is measured. If the rows are from several builds, each table names its builds. verdict.go judges the comparisons, and decides
// how many rounds the README's rows get.
//
// # Stalls and execution traces
//
// Beside each round, a separate process without disk limits sleeps for 10 ms at a time, writes and syncs one block every 50 ms, and reads
// the CPU steal time and the kernel's reclaimed and migrated memory every 100 ms. The round reports its slowest request, and the longest
// oversleep, the longest fsync and the increase of the counters, both during that request and overall. Times of day are in UTC. The probes
// share the CPUs and the device with the members, so a slow probe may also be an effect of the load.
//
//   - Under the Kubernetes load, QuorumKV's slowest write of each second is also reported if it took over 100 ms.
//   - In the capacity test, each step under load counts as a round.
//   - Beside bulk writers and heavy clients, only the small requests count.
//   - Rows with etcd's tool, and other rows that do not time each request, have no slowest request and no traces.
//   - put-trickle has no fsync probe. In other rows, the counters of the block device include it.
//
// A high oversleep means that the machine has paused, or that its CPUs are overloaded. A slow fsync means that the disk was slow even without
// the members' limits, and CPU steal that the hypervisor has run other machines. Compare several rounds. If the probes' delays are below a
// third of the request's latency, and no memory was reclaimed, look for the cause in the members:
//
//  1. Run make bench BENCH='-rows bulk -rounds 1 -traces ../traces'.
//  2. Search the saved logs for "took too long". These lines split a request's time into queue, WAL sync, quorum and apply.
//  3. Open a trace with "go tool trace", and look for long system calls and garbage collections. The request's position is negative if it
//     began before the trace.
//
// With -traces DIR, QuorumKV's members record consecutive execution traces of 2 s, with a short gap between them. The traces that show the
// slowest request or the 500 ms before it are saved in DIR/ROW-ROUND/TIME with the server logs. slowest.txt locates the request in each
// trace. Tracing costs CPU time, so the results of such a run are neither kept nor published.
//
// # Isolation rows
//
//   - The heavy clients use etcd's Go client in a separate process. Each has its own connection, and they are spread over the members.
//     Their failed requests exclude errors that the client retried successfully.
//   - A failed request of the base load is ranked as slower than every successful request, with at least 20 s.
//   - Elections, lost leases and failed requests are totals of all rounds. Elections are counted by the increase of the Raft term.
//   - "Server CPU above the base load" subtracts what the base load alone uses in the same time. This estimate tends to be low, because a
//     busy member batches the base load more.
//   - The size target is the live data plus four times the bytes written between two compactions. Both count only key and value bytes.
//   - A round fails if an event is missing, if keys remain after a delete, or if the heavy clients overrun by two minutes.
//   - On two cores, the base load alone takes most of the CPU, and latency in noisy-lists varies by a factor of two between rounds. Compare
//     builds by several rounds.
//
// # Kubernetes and storage rows
//
// Package kubeload describes the load. A run of less than 20 minutes has the same request rates and also four compactions, but the
// compaction interval and the stored pods and events shrink in proportion.
//
// "Bytes written" is the write counter of the block device, divided by the number of members. It includes file system metadata and the
// writes of all other programs, so the machine must be idle. If the file system names no block device, /proc/PID/io is used instead. The
// figure depends on the file system: ext4 without a journal writes about one more block for each WAL sync. "Database size" is the largest
// dbSize that a member reports.
//
// The cloud rows age the file on the unlimited disk, and are then throttled like k8s-throttled. "Write operations" is a counter of the block
// device too, and includes the fsync probe.
//
// k8s-throttled moves each member into a cgroup that limits reads and writes separately. The limits add none of the latency of a network
// volume, and the kernel allows short bursts above them. With cgroup v1 they miss the kernel's background writeback and the file system's
// journal, so the row reports the share of the written bytes that passed through them. The row is skipped without write access to its own
// blkio cgroup (v1) or a delegated cgroup with the io controller (v2). With cgroup v2, run this as root:
//
//	make bench BENCH='-rows k8s-throttled' CGROUP_EXEC='systemd-run --scope -p Delegate=yes'
package main
