package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// A client's Compact takes effect for readers at once. The compacted rows are removed later, on the apply lane, in two ways:
//
//   - Every apply job removes rows in proportion to its writes (apply.Machine.CompactAfter). Removal cannot fall far behind, and
//     it slows down the writes that make it necessary.
//   - Slices of their own remove the rest, one at a time. They pause while small requests are delayed (package pacing), and while
//     the flushes do not keep up.

// compaction follows the removal of compacted rows.
type compaction struct {
	stepping  bool          // a slice is on the apply lane, or the pause after it has not ended
	postponed bool          // the next slice waits for the end of a flush
	since     time.Duration // when the next slice began to wait or to run
	done      bool          // nothing is left to delete
	waiters   []func()      // clients that asked for a physical compaction

	rows  int   // that wait for removal
	bytes int64 // size of these rows

	removing bool          // revisions were removed, and others are left
	began    time.Duration // when the first were
}

// compactionStep describes what one job on the apply lane has removed, and what is left.
type compactionStep struct {
	start, took           time.Duration
	removedRows, leftRows int
	leftBytes             int64
}

// measureCompaction runs remove, on the apply lane, and describes its effect on m.
func measureCompaction(m *apply.Machine, now func() time.Duration, remove func()) compactionStep {
	rows, start := m.Compactable(), now()
	remove()
	s := compactionStep{start: start, leftRows: m.Compactable(), leftBytes: m.CompactableBytes()}
	s.removedRows, s.took = rows-s.leftRows, now()-start
	return s
}

// record updates the backlog and the metrics after a step.
func (c *compaction) record(s compactionStep, n *Node) {
	c.rows, c.bytes = s.leftRows, s.leftBytes
	if s.removedRows > 0 {
		n.stats.RowsCompacted += uint64(s.removedRows)
		n.stats.LastCompaction = n.env.Clock.Wall().Unix()
		observe(n.cfg.Observe.CompactionStep, s.took)
		if !c.removing {
			c.removing, c.began = true, s.start
		}
	}
	if s.leftRows == 0 {
		n.state.removalWindow = 0
	}
	if s.leftRows == 0 && c.removing {
		c.removing = false
		n.state.flushNow() // frees the pages and the memory of the last rows, even if nothing more is written
		observe(n.cfg.Observe.Compaction, s.start+s.took-c.began)
	}
}

// compactPhysically removes compacted rows until none is left. Each slice is queued behind the applies that came during the one before, so
// that those never wait for long.
func (n *Node) compactPhysically() {
	c := &n.compaction
	if !c.postponed && !c.stepping {
		c.since = n.env.Clock.Now()
	}
	c.postponed = false
	if n.phase() != running || c.stepping || (c.done && len(c.waiters) == 0) {
		return
	}
	if n.state.holdsUpCompaction() {
		c.postponed = true
		n.cfg.Pacer.Pause(pacing.Maintenance, 0)
		return
	}
	c.stepping = true
	waiters, rewrites := c.waiters, n.state.removalWindow.bytes(n.cfg.Memory)
	c.waiters = nil
	var (
		finished bool
		step     compactionStep
		backlog  apply.Backlog
	)
	n.do(n.state.lane, func() error {
		m := n.state.machine
		m.LimitRewrites(rewrites)
		full := m.Backlog().RewrittenBytes >= rewrites
		step = measureCompaction(m, n.env.Clock.Now, func() { finished = m.CompactStep() })
		invariant.Check(finished || step.removedRows > 0, "a compaction slice removed none of %d rows", step.leftRows)
		invariant.Check(!full || step.removedRows <= 1, "a compaction slice added %d rows to a full flush window", step.removedRows)
		backlog = m.Backlog()
		return nil
	}, func(error) {
		c.stepping, c.done = false, finished
		c.record(step, n)
		switch {
		case !c.done:
			c.waiters = append(waiters, c.waiters...)
		case len(waiters) > 0:
			n.state.startFlush(nil, func(err error) { n.compacted(waiters, err) })
		}
		n.state.fellBehind(backlog) // nobody else sees to it while nothing is applied
		if !c.done {
			n.paceCompaction(step.took)
		}
	})
}

// paceCompaction starts the next slice when the pacer allows it. The wait for a flush counts as work, because most of the cost of a removed
// row is in the commit. It counts only up to the commit's CPU time, because the flush window already limits the delay by a slow disk.
func (n *Node) paceCompaction(slice time.Duration) {
	const cpuPerChange = 25 * time.Microsecond
	c := &n.compaction
	pause := n.cfg.Pacer.Pause(pacing.Maintenance, min(n.env.Clock.Now()-c.since, slice+time.Duration(n.state.flushedOps)*cpuPerChange))
	if pause == 0 {
		n.compactPhysically()
		return
	}
	c.stepping = true
	n.env.Clock.After(pause, func() {
		c.stepping = false
		n.compactPhysically()
	})
}

// compacted answers those who waited for a compaction that a flush has made durable.
func (n *Node) compacted(waiters []func(), err error) {
	c := &n.compaction
	switch {
	case n.stopped:
	case err != nil:
		c.waiters = append(waiters, c.waiters...)
	default:
		for _, w := range waiters {
			w()
		}
	}
}

// AwaitCompaction calls done, on the loop, once everything compacted before the call is gone from this node's file. It
// is not called when the node stops first.
func (n *Node) AwaitCompaction(done func()) {
	n.compaction.waiters = append(n.compaction.waiters, done)
	n.compactPhysically()
}
