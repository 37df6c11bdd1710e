package backend

import (
	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Rows iterates over a bucket in key order. It reads the file instead of the memory map, where each first access costs a page fault.
type Rows struct {
	usage  *boltfile.Usage // nil except in a survey
	cursor *boltfile.Cursor
	// An inline bucket has no page of its own, and is read through bbolt instead.
	inline  *bbolt.Cursor
	started bool
}

// Rows returns the rows of a bucket in a read transaction of this file.
func (d *DB) Rows(tx *bbolt.Tx, bucket []byte) *Rows {
	b := tx.Bucket(bucket)
	if b.Root() == 0 {
		return &Rows{inline: b.Cursor()}
	}
	h := d.handleOf(tx)
	return &Rows{usage: h.usage, cursor: boltfile.NewCursor(h.tree(tx, b))}
}

// tree locates the pages of a bucket.
func (h *handle) tree(tx *bbolt.Tx, b *bbolt.Bucket) boltfile.Tree {
	pageSize := int64(h.pageSize)
	return boltfile.Tree{File: h.file, PageSize: pageSize, Pages: tx.Size() / pageSize, Root: int64(b.Root())}
}

// Next returns the next row, or a nil key after the last row. Both slices are valid until the next call.
func (r *Rows) Next() (key, value []byte, err error) {
	switch {
	case r.inline == nil:
		key, value, err = r.cursor.Next()
		if key == nil && err == nil && r.usage != nil {
			err = r.usage.Add(r.cursor)
		}
	case r.started:
		key, value = r.inline.Next()
	default:
		r.started = true
		key, value = r.inline.First()
	}
	return key, value, err
}
