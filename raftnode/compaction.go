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
//
// Both remove rows from the index. A commit deletes only as many of them from the file as fit into its window, and postpones the others.
// Flushes then take the place of the slices, with the same pauses, until no row is postponed.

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

// removalProgress describes what a flush has left of a compaction.
type removalProgress struct {
	leftRows   int
	leftBytes  int64
	unfinished bool // the commit has postponed rows
	noSpace    bool // the commit had no disk space to delete any row
	complete   bool // the file has no compacted row any more
}

// progressAfter runs on the apply lane, at the end of a flush.
func progressAfter(f *apply.Flush, m *apply.Machine) removalProgress {
	b := m.Backlog()
	p := removalProgress{
		leftRows: m.Compactable(), leftBytes: m.CompactableBytes(),
		unfinished: b.Postponed > 0, noSpace: b.Postponed > 0 && f.Removal.Rows == 0,
	}
	p.complete = p.leftRows == 0 && b.RemovedBytes == 0
	invariant.Check(!p.noSpace || f.ShortOfSpace, "a commit with enough space deleted none of %d compacted rows", b.Postponed)
	return p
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
	if s.leftRows == 0 && s.removedRows > 0 {
		n.state.flushNow() // frees the pages and the memory of the last rows, even if nothing more is written
	}
}

// flushed updates the backlog and the metrics after a flush.
func (c *compaction) flushed(p removalProgress, n *Node) {
	if c.rows != p.leftRows {
		n.schedule() // publishes the backlog
	}
	c.rows, c.bytes = p.leftRows, p.leftBytes
	switch {
	case p.unfinished:
		c.done = false
	case !c.removing:
	case p.complete:
		c.removing, n.state.removalWindow = false, 0
		observe(n.cfg.Observe.Compaction, n.env.Clock.Now()-c.began)
	case p.leftRows == 0:
		n.state.flushNow()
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
	needsFlush := n.state.removal.unfinished
	if n.state.holdsUpCompaction() || needsFlush && n.state.flushing {
		c.postponed = true
		n.cfg.Pacer.Pause(pacing.Maintenance, 0)
		return
	}
	c.stepping = true
	if needsFlush {
		n.state.startFlush(nil, func(err error) { c.paceFlushes(err, n) })
		return
	}
	waiters := c.waiters
	c.waiters = nil
	var (
		finished bool
		step     compactionStep
		backlog  apply.Backlog
	)
	n.do(n.state.lane, func() error {
		m := n.state.machine
		step = measureCompaction(m, n.env.Clock.Now, func() { finished = m.CompactStep() })
		invariant.Check(finished || step.removedRows > 0, "a compaction slice removed none of %d rows", step.leftRows)
		backlog = m.Backlog()
		return nil
	}, func(error) {
		c.stepping, c.done = false, finished && backlog.Postponed == 0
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

// paceFlushes continues after a flush that has taken the place of a slice.
func (c *compaction) paceFlushes(err error, n *Node) {
	next := func() {
		if c.stepping = false; !n.stopped {
			n.paceCompaction(0)
		}
	}
	if err != nil || n.state.removal.noSpace {
		n.env.Clock.After(spaceInterval, next)
		return
	}
	n.do(n.state.lane, barrier, func(error) { next() }) // the jobs that wait for the file go first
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
	case err != nil, n.state.removal.unfinished:
		c.waiters = append(waiters, c.waiters...)
	default:
		n.publish() // the client's next status request must see the new size of the file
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
