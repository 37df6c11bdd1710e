package raftnode

import (
	"math"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// budget is the size limit of a buffer: a fixed number of bytes, or a share of the process's memory if that is less.
type budget struct {
	bytes   uint64
	divisor uint64 // of the memory
}

// The buffers that a write passes through, in that order. Uncommitted, in-flight and unapplied entries are part of the log.
var (
	// pendingBudget is the default of Config.MaxPendingBytes.
	pendingBudget = budget{peerpb.MaxCommand, 8}
	// uncommittedBudget limits the entries that a leader has proposed and not applied. Further proposals wait in the queue.
	uncommittedBudget = budget{peerpb.MaxCommand, 16}
	// inflightBudget limits the entries that a leader has sent to one follower without an acknowledgement.
	inflightBudget = budget{peerpb.MaxInflight, 32}
	// unappliedBudget limits the committed entries that a follower has not applied. It drops further entries, and the leader sends them again.
	unappliedBudget = budget{256 << 20, 16}
	// applyingBudget limits the entries that are queued for the apply lane.
	applyingBudget = budget{4 << 20, 128}
	// unflushedBudget limits the changes that wait while a flush is under way. Applying then pauses.
	unflushedBudget = budget{maxFlushesBehind * flushBytes, 64}
	// unflushableBudget replaces unflushedBudget while no flush is possible. All entries wait at three times as much, an eighth of the memory.
	unflushableBudget = budget{math.MaxInt / 4, 24}
	// minFlushBudget is the smallest flush window.
	minFlushBudget = budget{192 << 10, 256}
	// defragStepBudget is the largest step of a defragmentation.
	defragStepBudget = budget{4 << 20, 128}
	// recentBudget is the default of Config.Recent.Bytes.
	recentBudget = budget{16 << 20, 64}
	// logBudget and maxLogBudget are the defaults of Config.LogBytes and Config.MaxLogBytes.
	logBudget    = budget{16 << 20, 32}
	maxLogBudget = budget{256 << 20, 8}
	// catchUpLogBudget is the default of Config.CatchUpLogBytes.
	catchUpLogBudget = budget{math.MaxUint64, 4}
)

// of returns the limit for a process with the given memory, where 0 means unlimited.
func (b budget) of(memory int64) uint64 {
	if memory <= 0 {
		return b.bytes
	}
	return min(b.bytes, uint64(memory)/b.divisor)
}

// fitsQueue reports whether a request of the given size may join a queue of proposals that holds used of at most limit bytes. A request must
// leave headroom that grows with its own size, so that a queue which is full of large requests still accepts smaller ones.
func fitsQueue(size, used, limit int) bool {
	const (
		smallRequest    = 1 << 10 // needs no headroom
		headroomFactor  = 64      // for each byte beyond that
		headroomDivisor = 8       // of the limit, at most
	)
	headroom := min(headroomFactor*int64(max(size-smallRequest, 0)), int64(limit/headroomDivisor))
	if used == 0 {
		headroom = 0
	}
	return int64(used+size)+headroom <= int64(limit)
}
