package backend

import (
	"bytes"
	"iter"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Removal describes the deletion of rows from the bucket Key in one commit.
type Removal struct {
	Rows int
	// DirtyBytes is the size of the pages that the commit allocates for it, both in memory and in the file. It is unrelated to the size of the
	// rows: bbolt frees a leaf that loses all its rows, and copies a leaf that keeps one.
	DirtyBytes int
}

// PlanRemoval returns how many of the keys, from the first on, the next commit can delete from the bucket Key. It adds the rows of one leaf
// at a time, until fits rejects the result of a leaf that dirties more pages. The first leaf is always included, so that a removal advances.
// It also prefetches what the commit will read. The keys must be distinct, and may share their memory.
func (d *DB) PlanRemoval(keys iter.Seq[[]byte], fits func(Removal) bool) (Removal, error) {
	p := removalPlan{fits: fits}
	err := d.read(func(tx *bbolt.Tx) error {
		switch bucket := tx.Bucket(Key); {
		case bucket == nil:
			return missingBucket(Key)
		case d.ignoreLayout:
			p.simulate(bucket.Cursor(), keys)
			return nil
		default:
			return p.measure(d.handle, bucket, keys)
		}
	})
	return p.accepted, classify(err)
}

type removalPlan struct {
	fits     func(Removal) bool
	accepted Removal
}

// extend reports whether it has accepted a longer removal.
func (p *removalPlan) extend(r Removal) bool {
	isFirst, isFree := p.accepted.Rows == 0, r.DirtyBytes <= p.accepted.DirtyBytes
	if !isFirst && !isFree && !p.fits(r) {
		return false
	}
	p.accepted = r
	return true
}

// simulate stands in for measure with [Options.IgnoreLayout]. A run of consecutive rows counts as much as its first value.
func (p *removalPlan) simulate(rows *bbolt.Cursor, keys iter.Seq[[]byte]) {
	var next []byte
	for key := range keys {
		r := p.accepted
		r.Rows++
		if found, value := rows.Seek(key); bytes.Equal(found, key) {
			if !bytes.Equal(key, next) {
				r.DirtyBytes += len(value)
			}
			next, _ = rows.Next()
		}
		if !p.extend(r) {
			return
		}
	}
}

func (p *removalPlan) measure(h *handle, bucket *bbolt.Bucket, keys iter.Seq[[]byte]) error {
	if isInline := bucket.Root() == 0; isInline { // it is part of a page that every commit writes
		for range keys {
			p.accepted.Rows++
		}
		return nil
	}
	tx, pageSize := bucket.Tx(), int64(h.pageSize)
	tree := boltfile.Tree{File: h.file, PageSize: pageSize, Pages: tx.Size() / pageSize, Root: int64(bucket.Root())}
	dirty, err := boltfile.NewDirtyPages(tree, keyFillPercent)
	if err != nil {
		return err
	}
	var (
		leaf                      *boltfile.Node
		rows, leafRows, leafBytes int
	)
	endLeaf := func() (accepted bool, err error) {
		if leaf != nil {
			err = dirty.Delete(leaf, leafRows, leafBytes)
		}
		leafRows, leafBytes = 0, 0
		return err == nil && p.extend(Removal{Rows: rows, DirtyBytes: dirty.Bytes()}), err
	}
	seek := h.prefetchingSeek(tx, bucket)
	for key := range keys {
		if found, value := seek(key); bytes.Equal(found, key) { // otherwise the same commit puts the row
			next, err := dirty.Leaf(key)
			if err != nil {
				return err
			}
			if next != leaf {
				if accepted, err := endLeaf(); !accepted {
					return err
				}
			}
			leaf, leafRows, leafBytes = next, leafRows+1, leafBytes+len(key)+len(value)
		}
		rows++
	}
	_, err = endLeaf()
	return err
}
