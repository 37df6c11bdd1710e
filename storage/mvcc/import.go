package mvcc

import (
	"fmt"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Import takes over a key space from another bbolt file: one of etcd, or a copy of our own. Its rows are added in the order of the
// file, then comes End. The zero value is ready to use.
type Import struct {
	// Rows is the number of rows taken over.
	Rows int64
	// Empty is the number of rows without a value, which are left out. `etcdutl snapshot restore --bump-revision` makes one, to
	// hold the revision.
	Empty int
	// newest is the revision of the last row, Empty ones included.
	newest int64
}

// Add adds a row to b, with our checksum behind it. It expands a compressed row, because the new cluster begins without compression.
// What it adds does not alias key and value.
func (i *Import) Add(b *backend.Batch, key, value []byte) error {
	rev, _, err := parseRevisionKey(key)
	if err != nil {
		return err
	}
	i.newest = rev.Main
	if len(value) == 0 {
		i.Empty++
		return nil
	}
	content, err := unchecked(key, value)
	if err != nil {
		return err
	}
	size, err := pairSize(content)
	if err != nil {
		return err
	}
	row, err := appendPair(append(make([]byte, 0, len(key)+size+checksumBytes), key...), content)
	if err != nil {
		return err
	}
	row = appendChecksum(row, key, len(key))
	b.Put(backend.Key, row[:len(key):len(key)], row[len(key):])
	i.Rows++
	return nil
}

// unchecked returns the content of a row from another file, without our checksum. It verifies the checksum if the row has one.
func unchecked(key, value []byte) ([]byte, error) {
	if isCompressed(value) {
		return openRowValue(key, value)
	}
	for at := 0; at < len(value); {
		number, kind, n := protowire.ConsumeField(value[at:])
		if n < 0 {
			return nil, fmt.Errorf("row %x, %d bytes: no key-value pair: %w", key, len(value), backend.ErrDamaged)
		}
		if number == tagChecksum>>3 && kind == typeFixed32 {
			return value[:at], verifyRow(key, value[:at], value[at:])
		}
		at += n
	}
	return value, nil
}

// End adds the records of the bucket meta. from is the file that the rows came from.
func (i *Import) End(b *backend.Batch, from *bbolt.Tx) error {
	compact, finished, err := compactRevisions(from)
	if err != nil {
		return err
	}
	s := Sealed{revision: max(firstRevision, i.newest, compact), compact: compact, finished: finished, fileRows: i.Rows}
	s.putMeta(b)
	return nil
}

// compactRevisions reads from a file up to where it is compacted, and up to where the rows are deleted.
func compactRevisions(tx *bbolt.Tx) (compact, finished int64, err error) {
	scheduled, err := readCompactRevision(tx, scheduledKey)
	if err != nil {
		return 0, 0, err
	}
	finished, err = readCompactRevision(tx, finishedKey)
	return max(scheduled, finished), finished, err
}

// StoredRevision is the current revision of a file: that of its newest row, unless everything up to a higher one is compacted. Our own
// record of it is old if etcd has written to the file since.
func StoredRevision(tx *bbolt.Tx) (int64, error) {
	compact, _, err := compactRevisions(tx)
	if err != nil {
		return 0, err
	}
	newest := Revision{Main: firstRevision}
	if last, _ := tx.Bucket(backend.Key).Cursor().Last(); last != nil {
		newest, _, err = parseRevisionKey(last)
	}
	return max(newest.Main, compact), err
}

// StoredEvents returns the changes in a file from a revision on, in order. Empty rows are left out.
func StoredEvents(tx *bbolt.Tx, from int64) (events []Event, err error) {
	cursor := tx.Bucket(backend.Key).Cursor()
	for k, v := cursor.Seek(appendRevisionKey(nil, Revision{Main: from}, false)); k != nil; k, v = cursor.Next() {
		r, tombstone, err := parseRevisionKey(k)
		if err != nil {
			return nil, err
		}
		if len(v) == 0 {
			continue
		}
		if isCompressed(v) {
			if v, err = openRowValue(k, v); err != nil {
				return nil, err
			}
		}
		e, err := storedEvent(v, r, tombstone)
		if err != nil {
			return nil, err
		}
		events = append(events, e)
	}
	return events, nil
}

// Raise makes rev, which is not below the current revision, the current one without a change. It is for a store that nobody has seen
// yet: a watch would wait for the revisions between.
func (s *Store) Raise(rev int64) {
	invariant.Check(!s.txn && rev >= s.revision, "raise revision %d to %d, open transaction %t", s.revision, rev, s.txn)
	s.revision = rev
	s.metaDirty = true
	s.view = nil
}
