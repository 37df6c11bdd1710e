package boltfile

import (
	"bytes"
	"fmt"
	"io"
)

// Usage records which pages of a file are in use, and checks that no page belongs to two buckets. One large bucket is deferred: a caller
// that reads this bucket anyway passes its cursor to [Usage.Add], so that the bucket is read only once.
type Usage struct {
	file io.ReaderAt
	meta meta
	used []bool // by page ID
	// deferred is the root page of the deferred bucket, or 0 if used is complete.
	deferred int64
}

// ScanUsage validates all buckets of the current state except the deferred one. The error matches ErrCorrupt.
func ScanUsage(file io.ReaderAt, deferred []byte) (*Usage, error) {
	m, err := plausibleMeta(file)
	if err != nil {
		return nil, err
	}
	w := newWalker(m.tree(file))
	u := &Usage{file: file, meta: m, used: w.visited}
	skip := false
	w.enter = func(bucket []byte) Row {
		skip = u.deferred == 0 && bytes.Equal(bucket, deferred)
		return ignoreRow
	}
	w.skipRoot = func(root int64) bool {
		if skip {
			u.deferred = root
		}
		return skip
	}
	return u, w.walkBuckets()
}

// Add records the pages of the deferred bucket from a cursor that has reached its end. It ignores cursors of other buckets.
func (u *Usage) Add(c *Cursor) error {
	if u.deferred != c.w.Root {
		return nil
	}
	u.deferred = 0
	for id, visited := range c.w.visited {
		if visited && u.used[id] {
			return fmt.Errorf("page %d belongs to two buckets: %w", id, ErrCorrupt)
		}
		u.used[id] = u.used[id] || visited
	}
	return nil
}

// Complete reads the deferred bucket, unless Add has recorded it.
func (u *Usage) Complete() error {
	if u.deferred == 0 {
		return nil
	}
	bucket := u.meta.tree(u.file)
	bucket.Root = u.deferred
	c := NewCursor(bucket)
	for {
		key, _, err := c.Next()
		if err != nil {
			return err
		}
		if key == nil {
			return u.Add(c)
		}
	}
}

// Run is a range of consecutive pages.
type Run struct{ First, Pages int64 }

// FreeRuns returns the pages that no bucket uses. It fails unless the current state is the one of the transaction txID.
func FreeRuns(file io.ReaderAt, txID int64) (runs []Run, err error) {
	m, err := plausibleMeta(file)
	if err != nil {
		return nil, err
	}
	if m.txID() != txID {
		return nil, fmt.Errorf("the newest meta page is of transaction %d instead of %d: %w", m.txID(), txID, ErrCorrupt)
	}
	w := newWalker(m.tree(file))
	if err := w.walkBuckets(); err != nil {
		return nil, err
	}
	for id := int64(MetaPages); id < w.Pages; id++ {
		switch last := len(runs) - 1; {
		case w.visited[id]:
		case last >= 0 && runs[last].First+runs[last].Pages == id:
			runs[last].Pages++
		default:
			runs = append(runs, Run{First: id, Pages: 1})
		}
	}
	return runs, nil
}
