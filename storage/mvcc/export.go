package mvcc

import (
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Export gives the rows in the state file as etcd stores them, without our checksums: etcd would count them in its HashKV.
//
// Rows that the newest compaction has given up are left out, also while they are still in the file. Which these are only the index
// knows. The first run asks it and takes notes, so that no memory is held for as long as a client reads.
type Export struct {
	// Postponed is the number of rows in the file that the index has already dropped, perhaps with their keys; see [Store.Postponed].
	Postponed int
	// Uncommitted has the changes that the file lacks.
	Uncommitted backend.Uncommitted

	db   *backend.DB
	view *View // of the same state as the file; nil after the first run
	// leftOut has a bit for each row up to the compact revision, in order: set if it was given up. Empty if no such row is left.
	leftOut []uint64
	// blank stands in for compressed rows while only their sizes count.
	blank []byte
}

// NewExport returns the rows of a file that holds the same state as v.
func NewExport(v *View) *Export { return &Export{db: v.db, view: v} }

// Rows calls add with each row, in order. The first call must be one without verify: it takes only the sizes for granted.
func (x *Export) Rows(tx *bbolt.Tx, verify bool, add func(key, value []byte) error) error {
	var meta Store
	if err := meta.readMetaWith(tx, x.Uncommitted); err != nil {
		return err
	}
	view := x.view
	x.view = nil
	if view != nil && (view.revision != meta.revision || view.compact != meta.compact) {
		return fmt.Errorf("the file is at revision %d, compacted at %d, instead of %d and %d", meta.revision, meta.compact,
			view.revision, view.compact)
	}
	rows := int64(0)
	err := x.Uncommitted.ForEach(backend.Key, x.db.Scan(tx, backend.Key), func(k, stored []byte) error {
		at := int(rows)
		rows++
		if meta.finished != meta.compact {
			if view != nil {
				if err := x.judge(at, view, k, stored); err != nil {
					return err
				}
			}
			if x.isLeftOut(at) {
				return nil
			}
		}
		value, err := x.pair(k, stored, verify)
		if err != nil {
			return err
		}
		return add(k, value)
	})
	if err != nil {
		return err
	}
	if rows != meta.rows {
		return fmt.Errorf("%d rows instead of %d: %w", rows, meta.rows, backend.ErrDamaged)
	}
	return nil
}

// pair returns etcd's bytes of a stored row. Without verify only their length is right.
func (x *Export) pair(k, stored []byte, verify bool) (_ []byte, err error) {
	content := stored[:max(0, len(stored)-checksumBytes)]
	if verify {
		content, err = openRowValue(k, stored)
	}
	switch {
	case err != nil || !isCompressed(content):
		return content, err
	case verify:
		return appendPair(nil, content) // the writer keeps it until its page is full
	}
	size, err := pairSize(content)
	if err != nil {
		return nil, err
	}
	x.blank = slices.Grow(x.blank, size)
	return x.blank[:size], nil
}

// judge notes whether the row at a place was given up. Nobody looks at such a row again, and its key decides, so it is verified here.
func (x *Export) judge(at int, v *View, k, stored []byte) error {
	r, tombstone, err := parseRevisionKey(k)
	if err != nil || r.Main > v.compact {
		return err
	}
	value, err := openRowValue(k, stored)
	if err != nil {
		return err
	}
	var kv mvccpb.KeyValue
	if _, err := decodeFields(value, &kv); err != nil {
		return err
	}
	if it := v.index.get(alias(kv.Key)).it; it == nil {
		if x.Postponed--; x.Postponed < 0 {
			return fmt.Errorf("row %v of key %q, which was never put: %w", r, kv.Key, backend.ErrDamaged)
		}
	} else {
		w, exists := v.index.at(it, v.compact)
		currentAtCompaction := exists && w.revision() == r
		deletedAtCompaction := tombstone && r.Main == v.compact
		if currentAtCompaction || deletedAtCompaction {
			return nil
		}
	}
	for len(x.leftOut) <= at/64 {
		x.leftOut = append(x.leftOut, 0)
	}
	x.leftOut[at/64] |= 1 << (at % 64)
	return nil
}

func (x *Export) isLeftOut(at int) bool {
	return at/64 < len(x.leftOut) && x.leftOut[at/64]&(1<<(at%64)) != 0
}

// ExportMeta calls add with etcd's records of a compaction, in order. Rows of an [Export] have nothing left to delete.
func ExportMeta(compact int64, add func(key, value []byte) error) error {
	if compact == noCompaction {
		return nil
	}
	value := appendRevisionKey(nil, Revision{Main: compact}, false)
	if err := add(finishedKey, value); err != nil {
		return err
	}
	return add(scheduledKey, value)
}
