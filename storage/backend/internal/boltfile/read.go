package boltfile

import "io"

// Row receives the rows of a bucket in key order. Both slices are valid until it returns.
type Row func(key, value []byte) error

func ignoreRow(_, _ []byte) error { return nil }

// Tree locates a B+tree in one committed state of a file. No commit may reuse the pages of that state while the tree is read.
type Tree struct {
	File io.ReaderAt
	// PageSize is in bytes. Pages is the page count of the whole state, and Root the ID of the tree's root page.
	PageSize, Pages, Root int64
}

// CheckStructure validates all pages that the current meta page leads to, but not the order of their keys. bbolt can traverse a file
// that passes without running in a cycle. The error matches ErrCorrupt.
func CheckStructure(file io.ReaderAt) error { return ReadRows(file, nil) }

// ReadRows reads the buckets of the current state. enter returns the function that receives the rows of a bucket, or nil to skip the
// bucket. The error matches ErrCorrupt, or is the error that a Row returned.
func ReadRows(file io.ReaderAt, enter func(bucket []byte) Row) error {
	m, err := plausibleMeta(file)
	if err != nil {
		return err
	}
	w := newWalker(m.tree(file))
	w.enter = enter
	w.ignoreKeys = enter == nil
	return w.walkBuckets()
}

// CheckTree validates the pages and the key order of all buckets, and reads every row. names is the tree of bucket names. The error matches
// ErrCorrupt.
func CheckTree(names Tree) error {
	w := newWalker(names)
	w.enter = func([]byte) Row { return ignoreRow }
	return w.walkBuckets()
}

// Cursor iterates over the rows of a bucket in key order. It does not support inline buckets, which have no root page.
type Cursor struct {
	w       *walker
	started bool
}

// NewCursor returns a cursor that is positioned before the first row of a bucket.
func NewCursor(bucket Tree) *Cursor { return &Cursor{w: newWalker(bucket)} }

// Next returns the next row, or a nil key after the last row. Both slices are valid until the next call. The error matches ErrCorrupt.
func (c *Cursor) Next() (key, value []byte, err error) {
	if !c.started {
		c.started = true
		if err := c.w.push(c.w.Root); err != nil {
			return nil, nil, err
		}
	}
	e, ok, err := c.w.next(0)
	if err != nil || !ok {
		return nil, nil, err
	}
	return c.w.row(e)
}
