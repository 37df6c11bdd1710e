package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A client's Compact takes effect for readers at once. The compacted rows are removed later, on the apply lane, in two ways:
//
//   - Every apply job removes rows in proportion to its writes (apply.Machine.CompactAfter). Removal cannot fall behind, and it
//     slows down the writes that make it necessary.
//   - Every tick removes a few slices, at a pace that clients hardly notice. This finishes the work when little is written. It
//     pauses while the flushes do not keep up. While a client waits for the end, the slices follow each other without a pause.

// compaction follows the removal of compacted rows.
type compaction struct {
	stepping  bool     // a slice is on the apply lane
	done      bool     // nothing is left to delete
	pace      int      // slices in a tick
	credit    int      // slices that apply jobs have removed since the last tick
	postponed int      // slices of this tick that wait for the end of a flush
	waiters   []func() // clients that asked for a physical compaction

	rows  int   // that wait for removal
	bytes int64 // size of these rows

	removing bool          // revisions were removed, and others are left
	began    time.Duration // when the first were
}

// compactionStep describes what one job on the apply lane has removed, and what is left.
type compactionStep struct {
	start, took                time.Duration
	removedRows, removedSlices int
	leftRows, leftSlices       int
	leftBytes                  int64
}

// measureCompaction runs remove, on the apply lane, and describes its effect on m.
func measureCompaction(m *apply.Machine, now func() time.Duration, remove func()) compactionStep {
	rows, slices, start := m.Compactable(), m.CompactionLeft(), now()
	remove()
	s := compactionStep{start: start, leftRows: m.Compactable(), leftSlices: m.CompactionLeft(), leftBytes: m.CompactableBytes()}
	s.removedRows, s.removedSlices, s.took = rows-s.leftRows, slices-s.leftSlices, now()-start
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
	if s.leftRows == 0 && c.removing {
		c.removing = false
		n.flush.due = true // frees the pages and the memory of the last rows, even if nothing more is written
		observe(n.cfg.Observe.Compaction, s.start+s.took-c.began)
	}
}

// hurry sets the pace while so many slices are left: one that clients hardly notice, unless the removal would then take too long.
func (c *compaction) hurry(left int) {
	if c.done {
		c.pace = 0
	}
	c.pace = max(c.pace, compactSlices, left/compactTicks)
}

// tick returns the number of slices for this tick. What apply jobs have removed counts towards the basic pace, so that moderate writes
// do not make a compaction more noticeable.
func (c *compaction) tick() (slices int) {
	slices = c.pace - min(c.credit, compactSlices-1)
	c.credit = 0
	return slices
}

// compactPhysically deletes compacted revisions, so many slices a tick at the most. Each is queued behind the applies that
// came during the one before, so that those never wait for long.
func (n *Node) compactPhysically(slices int) {
	c := &n.compaction
	c.postponed = 0
	if n.phase() != running || c.stepping || (c.done && len(c.waiters) == 0) {
		return
	}
	if n.flush.holdsUpCompaction() {
		c.postponed = slices
		return
	}
	c.stepping = true
	waiters := c.waiters
	c.waiters = nil
	var (
		finished bool
		step     compactionStep
		backlog  apply.Backlog
	)
	n.do(n.applyLane, func() error {
		m := n.state.machine
		step = measureCompaction(m, n.env.Clock.Now, func() { finished = m.CompactStep() })
		backlog = m.Backlog()
		return nil
	}, func(error) {
		c.stepping, c.done = false, finished
		c.record(step, n)
		c.hurry(step.leftSlices)
		switch {
		case !c.done:
			c.waiters = append(waiters, c.waiters...)
		case len(waiters) > 0:
			n.startFlush(nil, func(err error) { n.compacted(waiters, err) })
		}
		n.fellBehind(backlog) // nobody else sees to it while nothing is applied
		if !c.done && (slices > 1 || len(c.waiters) > 0) {
			n.compactPhysically(max(slices-1, 1))
		}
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
}
