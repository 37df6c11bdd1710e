// Package raftnode orders commands and makes them durable. It is the Ready loop around etcd's raft library.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A [Node] is deterministic. All of its methods run on the loop of its env.Env, one at a time, and never block. Every effect goes through that
// Env, and results come back through callbacks on the loop. The server wraps a Node in blocking calls; the simulator drives it from a seed.
//
// Blocking work runs on lanes, which are workers with a FIFO queue. Each owns its files:
//
//	loop         RawNode, the in-memory log, pending requests, and all components
//	lane wal     the WAL and the hard state
//	lane apply   the state machine and its bbolt file, including the switch to an installed snapshot
//	lane flush   commits to that file, one at a time, while the apply lane continues
//	lane snap    snapshots: reading, receiving, staging
//	lane scrub   background reads of all files, to find corruption
//	lane peers   the record of known peers, and the member list
//
// Node itself runs the loop (node.go, messages.go), the write path (propose.go, forward.go, append.go, apply.go, flush.go), the boot (boot.go)
// and the replacement of the state (install.go, stateloss.go). The components below have their own state. Each sees the shared Raft state
// (replica.go) and the dependencies that its type declares. The comment on each type explains its protocol.
//
//	readQueue         readindex.go         linearizable reads
//	membership        membership*.go       configuration changes
//	liveness          liveness*.go         failure detection, and the pause-safe clock
//	snapshotSender    snapshot_sender.go   serves snapshots
//	snapshotFetcher   snapshot_fetcher.go  fetches and stages snapshots
//	logRepair         logrepair*.go        restores lost WAL entries from peers
//	followerCommit    commit_follower.go   saves a round trip for writes through a follower
//	commitHints       commit_hints.go      breaks election deadlocks after a configuration change
//	historyChecker    histories.go         compares state hashes between members
//	walWatchdog       stall.go             reacts to a stalled disk
//	spaceQuorum       space_quorum.go      decides whether this member's full disk stops writes
//
// Package internal/raftmsg has every Raft message that is made by hand.
//
// Invariants:
//
//   - Entries and votes are durable before any message that relies on them leaves the node. Such messages are the Responses of a
//     MsgStorageAppend, and are delivered only after the wal lane has reported success (append.go).
//   - The node accepts messages from a peer's process only after it has durably recorded that process (package admission).
//   - An entry is applied only when it is committed, in index order, and once. A client gets its response only after its own node has applied
//     the command (apply.go, pending.go).
//   - A linearizable read is served from a state at least as new as the commit index that a quorum confirmed after the read arrived
//     (readindex.go).
//   - The log is compacted only below the index that the state file holds durably (compact.go).
//   - After a failed write or fsync the node acknowledges nothing more, and fails as a whole ([Node.fail]).
package raftnode
