package backend

// The sizes of bbolt's page header, and of the header of each row or child in a page.
const pageHeaderBytes, elementHeaderBytes = 16, 16

// Appended computes the pages that a commit allocates for new rows at the end of the bucket Key. It follows bbolt's rule for splitting a
// leaf: a page is filled up to keyFillPercent, but takes at least two rows.
type Appended struct {
	pageSize, keyBytes int64
	leaves, pages      int64 // that are complete
	rows, bytes        int64 // of the last leaf
}

// Appended begins a computation for rows whose keys have that length.
func (d *DB) Appended(keyBytes int) *Appended {
	h := d.acquire()
	defer d.release(h)
	return &Appended{pageSize: int64(h.pageSize), keyBytes: int64(keyBytes)}
}

// Add appends rows whose values have the same length, in constant time.
func (a *Appended) Add(rows, valueBytes int) {
	const leastRows = 2
	size, left := elementHeaderBytes+a.keyBytes+int64(valueBytes), int64(rows)
	fitting := min(left, max(leastRows-a.rows, (a.filledBytes()-a.bytes)/size, 0))
	a.rows, a.bytes, left = a.rows+fitting, a.bytes+fitting*size, left-fitting
	if left == 0 {
		return
	}
	perLeaf := max(leastRows, a.filledBytes()/size)
	whole := (left - 1) / perLeaf
	a.leaves, a.pages = a.leaves+1+whole, a.pages+a.pagesOf(a.bytes)+whole*a.pagesOf(perLeaf*size)
	a.rows = left - whole*perLeaf
	a.bytes = a.rows * size
}

// Bytes returns the size of the full leaves and of the branch pages directly above them. A commit allocates a few pages more.
func (a *Appended) Bytes() int64 {
	branches := a.leaves / (a.filledBytes() / (elementHeaderBytes + a.keyBytes))
	return (a.pages + branches) * a.pageSize
}

func (a *Appended) filledBytes() int64 {
	return int64(float64(a.pageSize)*keyFillPercent) - pageHeaderBytes
}

func (a *Appended) pagesOf(bytes int64) int64 {
	return (pageHeaderBytes + bytes + a.pageSize - 1) / a.pageSize
}
