package mvcc

import "slices"

// condemnedRows is how many rows are sorted together: 2 MiB of them.
const condemnedRows = 64 << 10

// condemned is the batch of compacted rows that is being removed. The list of past rows is in the order in which rows were superseded, so
// its next row may be anywhere in the file, and every page that loses a row is rewritten. A batch is sorted in the order of the file: its next
// row is mostly in the same page.
type condemned struct {
	gathered []condemnedRow
	taken    int   // number of gathered rows that were removed
	bytes    int64 // size of the remaining rows
}

// condemnedRow has the key of a deletion.
type condemnedRow struct {
	row
	key string
}

// rows is how many were not taken yet.
func (c *condemned) rows() int { return len(c.gathered) - c.taken }

// gather starts the next batch with the oldest rows of p that a compaction at rev removes.
func (c *condemned) gather(p *past, rev int64) {
	n := min(p.waitingAt(rev), condemnedRows)
	c.gathered, c.taken = slices.Grow(c.gathered[:0], n), 0
	for range n {
		w, key := p.take()
		c.gathered = append(c.gathered, condemnedRow{w, key})
		c.bytes += int64(w.bytes())
	}
	slices.SortFunc(c.gathered, func(a, b condemnedRow) int { return a.revision().Compare(b.revision()) })
}

// take returns the next row of the batch.
func (c *condemned) take() condemnedRow {
	w := c.gathered[c.taken]
	c.taken++
	c.bytes -= int64(w.bytes())
	return w
}
