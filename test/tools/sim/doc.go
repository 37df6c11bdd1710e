// Package sim runs a whole cluster, network and disks included, in one goroutine from one seed.
//
// The nodes are the production code: the loop of raftnode, its lanes, the write-ahead log, snapshots, the state machine
// and its bbolt file. Only the env.Env differs: time is a number, files live in memory (memfs) and bbolt on a RAM disk,
// messages pass through a network that loses, delays, duplicates and cuts, and lanes take seeded time. Everything that
// happens is an event in one queue ordered by (time, sequence), so a seed replays bit for bit; a trace hash proves it.
//
// Most clusters start empty, the others from what a restore, a migration from etcd or a recovery has made (origin.go).
// That is a quarter of the seeds. About two fifths of the seeds begin with staged failovers (failover.go).
//
// A run has three phases, as in TigerBeetle's simulator. First, any fault can occur. Then the faults of a majority end, and that
// majority must make progress. Finally all faults end, and the members must converge. Trials follow: one fault at a time, with which the
// cluster must cope in bounded time. matrix.go describes the faults, fault.go lists their types, and check.go has the checks.
//
// What is simulated is not verified here: grpc, TLS, the kernel, bbolt's own crash safety (a commit is one step).
// A takeover from etcd ends before Raft starts, so internal/takeover has a simulation of its own, TestAgreementSimulation.
//
// # Checks of the guarantees
//
// docs/guarantees.md defines the guarantees.
//
//	S1      check.go compares responses with a model; readcheck.go
//	S2      blackout.go; outside the simulator, the suite power-loss
//	S3, S7  check.go compares hashes, and counts how often each put was applied
//	S4      check.go, termcheck.go
//	S5      watchers.go; outside the simulator, the suite survival
//	S6, L4  rot.go, repaircheck.go
//	S8, L5  leasecheck.go, slowapply.go
//	S9      falsealarm.go
//	S10     not simulated: TestMutualExclusion in test/e2e
//	L1      lasting.go, quorumcheck.go
//	L2      world.go requires convergence after the faults
//	L3      fitnesscheck.go, full.go, stall.go, healthyquorum.go
//	L6      backpressure.go; outside the simulator, test/e2e/skewed and the suite memory-limit, which does not cover backups and restores
//
// L1 is checked while faults last, with the default election timeout: in a trial of lasting faults under puts on up to half of the seeds, and
// in the first phase of seeds that neither lose nor corrupt messages at random. The check chooses one healthy quorum from the injected faults.
// After at most 2 s without a put, it sends puts through that quorum. If the quorum stays healthy, a put through any member must succeed within
// 10 s, plus clock drift and message delays. The puts bypass logins, the quota and redirection, and a member that loses a second type of message
// loses it on all its links. The check allows only these exceptions, of which the longest sum counts for the whole outage:
//
//   - The time starts again whenever a leader without automatic placement is low on space.
//   - An undelivered snapshot adds 30 s.
//   - Repeated attempts since all members last restarted add 8 to 64 s, if the leader loses messages, is low on space, has applied an alarm, or
//     has accepted no put after the first 4 s of its term.
package sim
