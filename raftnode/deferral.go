package raftnode

import (
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// deferral keeps large deletes out of each other's flushes. An entry of a few bytes can delete millions of keys, which take memory until
// they are flushed. A member that catches up or replays its WAL gets many such entries in one message, and would need memory for all of
// them at once, although the leader needed it for one at a time.
//
// So the apply lane stops before such an entry while much is unflushed, and before any entry while far more is (apply.Machine.ApplyWithin).
// That ends a round: the rest of the message, and the messages that are already queued on the lane, come back to the loop in order. The
// next round begins with them when the flush has ended.
type deferral struct {
	round    uint64
	messages []*raftpb.Message
	// stoppedRounds belongs to the apply lane.
	stoppedRounds uint64
}

// deferralLimit returns how much may be unflushed before a delete waits. It is more than makes a flush due, so there is always a flush to
// wait for, unless the disk is full.
func deferralLimit(n *Node) *apply.Backlog {
	if n.state.diskFull() {
		return limitWithoutFlush(n.cfg.Memory)
	}
	return &apply.Backlog{Ops: maxFlushesBehind * n.cfg.FlushOps, Bytes: int(unflushedBudget.of(n.cfg.Memory))}
}

// limitWithoutFlush is the limit while no flush can release memory. It is as high as the later flush allows, because the entries that
// wait may be the deletes and the compaction that free a full disk.
func limitWithoutFlush(memory int64) *apply.Backlog {
	if memory <= 0 {
		return nil
	}
	return &apply.Backlog{Ops: math.MaxInt, Bytes: int(unflushableBudget.of(memory))}
}

// stop and hasStopped run on the apply lane.
func (d *deferral) stop(round uint64)            { d.stoppedRounds = round + 1 }
func (d *deferral) hasStopped(round uint64) bool { return round < d.stoppedRounds }

// active reports whether committed entries have to wait for the next round.
func (d *deferral) active() bool { return len(d.messages) > 0 }

// add takes back a message that the apply lane did not finish.
func (d *deferral) add(n *Node, m *raftpb.Message) {
	if d.messages = append(d.messages, m); len(d.messages) > 1 {
		return
	}
	n.do(n.state.lane, barrier, func(error) { // after all other jobs of the round
		n.state.afterFlushOrRetry(func() {
			n.committed, d.messages = append(d.messages, n.committed...), nil
			d.round++
			n.applyCommitted()
		})
	})
}
