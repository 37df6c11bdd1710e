// Package availability measures what a stock etcd client experiences while a cluster of QuorumKV or etcd has a fault. Run it with
// "make availability". It needs root, Linux 5.19, TUN and loop devices, util-linux, e2fsprogs, haproxy and python3-etcd3.
//
// One clientv3 with all endpoints and default settings sends 25 puts and 25 linearizable gets a second, each with a deadline of 5 s. Each
// member starts with a plain watch, a require-leader watch and the keep-alives of three leases of 10 s. The data is on a tmpfs, and a sync
// takes 2 ms. The times are meaningful only on an otherwise idle machine, where the scenario "none" has a median put below 10 ms.
//
// scenarios_test.go lists the scenarios, whose steps inject the faults of package testbed into the cluster of system_test.go. load_test.go
// and streams_test.go are the client, and record a history. history_test.go measures that history, safety_test.go checks it, and
// table_test.go formats the results.
//
// A run fails if a result is wrong, if a cluster does not recover, or if QuorumKV misses its scenario's expectation, such as no bad request
// in the second half of the fault and no lost lease; see expectations_test.go. With a shorter DURATION, a miss is only printed.
//
// The tests do not cover real disks, or clients other than Go and Python.
//
// # Options
//
//	make availability SCENARIOS='isolate-*,mtu-leader' MEMBERS=3 SYSTEMS=quorumkv LOGS=logs
//
//	SCENARIOS     names or patterns, or the groups "faults" (the default), "stability" and "published"
//	MEMBERS       cluster sizes; default 3,5
//	SYSTEMS       default quorumkv,etcd
//	PARALLEL      rows that run at a time; default 3, or 2 with five members. A row runs its systems at the same time
//	DURATION      the duration of each fault; mostly 20s by default
//	KILLS         the number of kills or freezes in the scenarios repeated-*; default 20
//	COMMIT        an earlier build in place of the current one
//	SECURE=1      mTLS on both ports, and authentication with a password
//	KEEPALIVE=1   the client sets a gRPC keep-alive of 10 s with a timeout of 2 s
//	LOGS          a directory that receives the server logs, the output of doctor and a trace of the requests
//	PUBLISH=1     writes the results into the manual; see below
//
// The stability scenarios last ten minutes each: saturating writes, syncs of 300 ms on all members, and a round trip of 50 ms between
// members. With any options, they fail if QuorumKV's term advances.
//
// The scenarios shared-* fail if the client sends QuorumKV over three times the bytes that it sends etcd, so they need both systems.
//
// # Client setups
//
// The scenarios setups-* add a client for each setup of docs/clients.md: Go or Python, through HAProxy, an observer or one DNS name. Each
// sends 25 requests a second, and holds watches and three leases on each connection. A single connection starts on the faulty member. etcd
// gets the same HAProxy configuration, once with /livez and once with /readyz. setups_test.go has the limits that QuorumKV must keep.
// These scenarios run one system at a time, with three voters, and print a second table. They need an idle machine.
//
// # The comparison of all kinds of clients
//
// The suite never-worse takes the clients of clients_test.go, all at once, through each event of events_test.go. It counts their failed
// requests, lost leases and ended watches, and the clients that never recover. cells_test.go defines when a count is worse than etcd's.
// docs/compatibility.md lists the cells that may be worse, and exceptions_test.go reads that list. To add a kind of client or an event,
// extend clientKinds or clusterEvents.
//
//	QUORUMKV_SEED_BASE=$RANDOM make suite NAME=never-worse EVENTS='isolated-*' LOGS=/tmp/logs
//
//	EVENTS        names or patterns; default all
//	REPETITIONS   how often a cell must be worse again before it fails; default 2
//	PAIRS         the number of clients that hold a lease and make pairs of calls; default 24
//	DURATION, COMMIT, LOGS  as above; the file failures.txt has each outcome with its time and error
//
// A seed determines the clients' pacing, but not the scheduling. The members use mTLS and authentication, except that nobody enables
// authentication after a first start. Both systems run at the same time, and together need most of two cores.
//
// # Publishing
//
// "make availability MEMBERS=3 PUBLISH=1 SCENARIOS=published" adds a run to docs/benchmarks/availability.csv, and drops the runs of other
// versions. Once the file has three runs of each scenario in publish_test.go, their medians are written to the table in docs/benchmarks.md
// and the chart docs/images/availability.svg. To write the table and the chart without measuring, run:
//
//	UPDATE_DOCS=1 go test -C test -count=1 -run TestPublishedFiguresAreCurrent ./bench/availability
//
// # Departures from etcd's Raft
//
// This command builds the server with and without follower-side commit and proposing during a slow sync. It prints the median latency of
// 25 puts a second through a follower of three members, and takes four minutes:
//
//	make suite NAME=departures
//
// # Columns
//
//   - Pause: the longest time without an acknowledged put. With repeated kills or freezes, it is the median over them, and puts are
//     5 ms apart. The election timeout is 1 s.
//   - Bad: the requests that failed or took over 1 s, of those sent during the fault or during its second half.
//   - Median put: the latency in the second half of the fault.
//   - Leader changes and terms: the changes seen by polling twice a second, and how far the Raft term advanced. Both include the recovery.
//   - Split votes: with repeated kills or freezes, the terms beyond one for each.
//   - Leases lost: the leases whose keep-alive the client gave up.
//   - Plain watch and require-leader watch: the longest time from the acknowledgement of a put to its event. A canceled watch is reopened.
//   - Recovery: the time from the end of the fault until every member serves linearizable reads.
//   - doctor: the findings of "quorumctl doctor" in the middle of the fault, at the first leader and at a follower.
//   - Failed: the requests that failed, of those sent during the fault. Their deadline is 5 s, or 10 s in slow-disk-all-*.
//   - Catch-up: the bytes that its peers send to a returning follower, and the time from its start, until it serves linearizable reads.
//   - Served again: the time from the start of the fault until the last bad request was sent.
//   - Sent: the client's gRPC messages during the fault, including retries.
//   - Healthy members evicted: how often HAProxy closed the connections to a member without a fault.
package availability
