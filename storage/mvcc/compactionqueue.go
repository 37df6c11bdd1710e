package mvcc

import "slices"

// compactionBatchRows is the number of rows that are sorted together. They take 2 MiB.
const compactionBatchRows = 64 << 10

// compactionQueue holds the batch of superseded rows that a compaction is deleting.
//
// The index lists rows in the order in which they were superseded, so consecutive rows may be anywhere in the file. bbolt rewrites every
// page that loses a row. The queue therefore sorts each batch by revision, which is the order of the file, so that consecutive deletes
// mostly hit the same page.
type compactionQueue struct {
	batch []compactedRow
	next  int   // index of the first row that is still queued
	bytes int64 // size of the queued rows
}

// compactedRow is a queued row. key is set if the row is a tombstone.
type compactedRow struct {
	row
	key string
}

// len returns the number of queued rows.
func (q *compactionQueue) len() int { return len(q.batch) - q.next }

// refill moves the oldest rows that a compaction at rev deletes from p into the queue, which must be empty.
func (q *compactionQueue) refill(p *past, rev int64) {
	n := min(p.waitingAt(rev), compactionBatchRows)
	q.batch, q.next = slices.Grow(q.batch[:0], n), 0
	for range n {
		w, key := p.take()
		q.batch = append(q.batch, compactedRow{w, key})
		q.bytes += int64(w.bytes())
	}
	slices.SortFunc(q.batch, func(a, b compactedRow) int { return a.revision().Compare(b.revision()) })
}

// pop removes and returns the next row.
func (q *compactionQueue) pop() compactedRow {
	w := q.batch[q.next]
	q.next++
	q.bytes -= int64(w.bytes())
	return w
}
