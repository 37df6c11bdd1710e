// Package raftnode orders commands and makes them durable. It is the Ready loop around etcd's raft library.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A [Node] is deterministic. All of its methods run on the loop of its env.Env, one at a time, and never block. Every effect goes through that
// Env, and results come back through callbacks on the loop. The server wraps a Node in blocking calls; the simulator drives it from a seed.
//
// Blocking work runs on lanes, which are workers with a FIFO queue. The loop owns raft, the in-memory log and the pending requests. Each
// file on disk has one owner, which is the only type that writes it:
//
//	walWriter    wal*.go              the WAL and the hard state, on lane wal
//	stateStore   state.go, flush.go   the state machine and its bbolt file, on lane apply; commits run on lane flush
//	diskSpace    space*.go            the ballast, which any write may release, and the NOSPACE alarm
//
// Lane snap reads, receives and stages snapshots, lane scrub looks for corruption, and lane peers saves the known peers and members.
//
// Node runs the loop (node.go, messages.go) and the write path (propose.go), and coordinates the owners. Everything else is a component
// with its own state; Node.newComponents creates them. A component sees the shared Raft state (replica.go) and the dependencies that its
// type declares. The comment on each type explains its protocol. To follow the life of a member, read:
//
//   - Recovery after a crash: Node.openFiles in boot.go. If a file is lost, stateRecovery (stateloss.go) or logRepair (logrepair.go) continues.
//   - Catching up from a snapshot: snapshotFetcher (snapshot_fetcher.go), and then install.go.
//   - Stopping: [Node.Stop].
//
// Package internal/consensus owns raft and the durable log. Package internal/raftmsg has every Raft message that is made by hand.
//
// Invariants:
//
//   - Entries and votes are durable before any message that relies on them leaves the node. That includes a candidate's vote
//     requests. Package internal/consensus holds such messages until the wal lane has reported success.
//   - The node accepts messages from a peer's process only after it has durably recorded that process (package admission).
//   - An entry is applied only when it is committed, in index order, and once. A client gets its response only after its own node has applied
//     the command (apply.go, pending.go).
//   - A linearizable read is served from a state at least as new as the commit index that a quorum confirmed after the read arrived
//     (readindex.go).
//   - The log is compacted only below the index that the state file holds durably (compact.go).
//   - After a failed write or fsync the node acknowledges nothing more, and fails as a whole ([Node.fail]).
package raftnode
