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
//
// # Batching and backpressure
//
// Batching needs no timer: the loop first yields to other ready goroutines, and under heavy load to other threads, and then handles everything
// that is waiting as one batch.
//
// Every buffer that a write passes through has a limit in bytes (budget.go), and a full buffer slows down the step before it:
//
//  1. Applying removes compacted rows in proportion to its writes, so compaction cannot fall far behind. A commit measures the pages that
//     these removals dirty, and postpones the removals that exceed its window or the disk space (storage/apply/commit.go).
//  2. Applying pauses between entries while too many changes wait for a flush. A command ends its entry unless its size is known to bound
//     what it stores, as for a plain put (storage/apply/effect.go).
//  3. A follower drops new entries, and the leader stops proposing, while too many entries are unapplied.
//  4. A full proposal queue rejects a write, and the server proposes it again until the client's deadline.
//
// Two windows also limit waiting time. Commits are sized to take about 50 ms (flush_window.go), and bulk writes are admitted by delay-based
// congestion control (server/internal/limits/writewindow.go).
//
// # Full disks
//
// A WAL write that fails for lack of space is repeated at the same offset after the member has released its ballast. Votes do not wait behind
// it (wal_diskfull.go). A member that lacks space for its WAL punches holes into the free pages of its state file (space_pages.go).
//
// A delete writes all its tombstones in one commit, before any compaction can free space. The server therefore rejects a delete that does not
// fit (server/internal/limits/deletespace.go), and the alarm keeps space for the expiry of leases. The leader raises and clears the NOSPACE
// alarms of all members, because a full disk can keep a member from applying that entry (space_alarms.go).
//
// # Copies of the state file
//
// A snapshot for a client is written from a pinned state file, as a new file in etcd's format (export.go). A defragmentation copies the rows
// into a new file between flushes, while each flush commits to both files, so the copy never has to catch up (defragment.go).
//
// The log of a restored cluster begins after index 2 instead of 1 (storage/founding). A member that has lost its state file can therefore tell
// that it must fetch a snapshot, and is not part of a new, empty cluster.
//
// # Adding code
//
// A peer message needs a definition in transport/peerpb/peer.proto, and a case in [Node.Receive] that calls the component. A raft message that
// the library does not produce goes into internal/raftmsg, with a test in raftbehaviour. What the message assumes needs a row in
// docs/internals/departures.md.
//
// A background task is a component that Node.newComponents creates and Node.tick calls, or a package below this one, like scrub. A task that
// needs only the client API goes into a package below server, like compactor.
package raftnode
