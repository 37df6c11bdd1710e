package mvcc

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/quorumkv/quorumkv/internal/buffer"
	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Sealed is what one flush takes to the file: all that was fresh when it was sealed. The store never changes it, so that
// another goroutine can write it while the store goes on.
type Sealed struct {
	rows []Event
	// deletes is the prefix of removable that the flush deletes.
	removable, deletes []row
	// meta says that the records of the bucket meta are written, with the revisions of that moment and the number of rows
	// that the file then has, before the deletes.
	meta                        bool
	revision, compact, finished int64
	fileRows                    int64
	// What the store takes back if the flush comes to nothing.
	rowCount, rowBytes, tombstoneBytes, deleteBytes int
	metaDirty                                       bool
	// block is memory for the rows as they are stored, the store's from flush to flush while it is busy.
	block    []byte
	compress bool
}

// Compress makes AddTo compress large values. Builds from before compression take such rows for corrupt.
func (f *Sealed) Compress() { f.compress = true }

// blockKept is the largest block that is kept for the next flush, unless that flush needs most of it.
const blockKept = 8 << 20

// FreshBytes is the size of what the next Seal takes.
func (s *Store) FreshBytes() int { return s.freshBytes + s.freshDeleteBytes }

// FreshOps is the number of changes that the next Seal takes.
func (s *Store) FreshOps() int {
	n := s.freshRows + len(s.deletes) - s.sealedDeletes
	if n == 0 && s.metaDirty {
		return 1
	}
	return n
}

// Unflushed returns the number and the size of the new rows that are not in bbolt yet: the fresh ones and the sealed ones.
func (s *Store) Unflushed() (rows, bytes int) {
	if f := s.flush; f != nil {
		rows, bytes = f.rowCount, f.rowBytes
	}
	return rows + s.freshRows, bytes + s.freshBytes
}

// UnflushedTombstoneBytes returns the part of the size from Unflushed that deletions have added.
func (s *Store) UnflushedTombstoneBytes() int {
	if s.flush == nil {
		return s.freshTombstoneBytes
	}
	return s.flush.tombstoneBytes + s.freshTombstoneBytes
}

// Seal begins a flush: it takes everything fresh. The store may change at once, but the next flush begins only after
// Flushed or NotFlushed.
func (s *Store) Seal() *Sealed {
	invariant.Check(!s.txn && s.flush == nil, "seal: open transaction %t, flush under way %t", s.txn, s.flush != nil)
	f := &Sealed{
		meta:        s.FreshOps() > 0 || s.postponed > 0,
		rows:        s.overlay[s.sealed:len(s.overlay):len(s.overlay)],
		removable:   s.deletes[:len(s.deletes):len(s.deletes)],
		revision:    s.revision,
		compact:     s.compact,
		finished:    s.finished,
		rowCount:    s.freshRows,
		rowBytes:    s.freshBytes,
		deleteBytes: s.freshDeleteBytes,
		metaDirty:   s.metaDirty,
		block:       s.block,
	}
	f.deletes, f.fileRows = f.removable, s.rows+int64(f.rowCount)
	s.freshRows = 0
	f.tombstoneBytes, s.freshTombstoneBytes = s.freshTombstoneBytes, 0
	s.sealed, s.freshBytes = len(s.overlay), 0
	s.sealedDeletes, s.freshDeleteBytes = len(s.deletes), 0
	s.metaDirty = false
	s.flush, s.block = f, nil
	return f
}

// AddTo adds the changes to a batch. What it adds is valid until the next AddTo, Flushed or NotFlushed.
func (f *Sealed) AddTo(b *backend.Batch) {
	size := f.rowBytes + len(f.deletes)*tombstoneBytes
	for i := range f.rows {
		if p := f.rows[i].packed; p != nil {
			size -= p.rowBytes
		}
	}
	block := buffer.Grow(f.block[:0], size)
	f.block = block
	cut := func(from int) []byte { return block[from:len(block):len(block)] }
	shortLived := f.shortLived()
	b.Grow(len(f.rows) + len(f.deletes) - len(shortLived) + metaRecords)
	for i := range f.rows {
		e := &f.rows[i]
		omitted := shortLived.cutBefore(Revision{Main: e.Rev.Main, Sub: e.Rev.Sub + int64(e.rows())})
		if len(omitted) == e.rows() {
			continue
		}
		if e.packed != nil {
			rows, bytes := e.packedRowsExcept(omitted)
			b.PutAll(backend.Key, rows, e.rows()-len(omitted), bytes)
			continue
		}
		from := len(block)
		block = appendRevisionKey(block, e.Rev, e.Delete)
		key := cut(from)
		from = len(block)
		if f.compress {
			block = appendCompressedRow(block, key, e)
		} else {
			block = appendRowValue(block, key, e)
		}
		b.Put(backend.Key, key, cut(from))
	}
	invariant.Check(len(shortLived) == 0, "a flush removes %d rows that are newer than its own", len(shortLived))
	for _, d := range f.deletes {
		if !f.adds(d) {
			from := len(block)
			block = appendRevisionKey(block, d.revision(), d.tombstone())
			b.Delete(backend.Key, cut(from))
		}
	}
	if f.meta {
		f.putMeta(b)
	}
}

// adds reports whether a row is one of the flush's new rows, and so not in the file.
func (f *Sealed) adds(w row) bool { return len(f.rows) > 0 && w.main >= f.rows[0].Rev.Main }

// shortLived returns the new rows that were compacted before they reached the file. The flush neither puts nor deletes them: bbolt keeps
// the appended rows of a transaction in one slice, so deleting them there would take quadratic time.
func (f *Sealed) shortLived() (rows sortedRows) {
	for _, d := range f.deletes {
		if f.adds(d) {
			rows = append(rows, d)
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return a.revision().Compare(b.revision()) })
	return rows
}

// sortedRows are rows in the order of their revisions.
type sortedRows []row

// cutBefore removes and returns the rows that precede a revision.
func (s *sortedRows) cutBefore(end Revision) (before sortedRows) {
	n := 0
	for n < len(*s) && (*s)[n].revision().Compare(end) < 0 {
		n++
	}
	before, *s = (*s)[:n], (*s)[n:]
	return before
}

// metaRecords is the most records that putMeta adds.
const metaRecords = 3

// putMeta adds the meta records to b.
func (f *Sealed) putMeta(b *backend.Batch) {
	if f.compact != noCompaction {
		b.Put(backend.Meta, scheduledKey, appendRevisionKey(nil, Revision{Main: f.compact}, false))
	}
	if f.finished != noCompaction && f.Postponed() == 0 {
		b.Put(backend.Meta, finishedKey, appendRevisionKey(nil, Revision{Main: f.finished}, false))
	}
	v := binary.BigEndian.AppendUint64(make([]byte, 0, currentBytes), uint64(f.revision))
	v = binary.BigEndian.AppendUint64(v, uint64(f.compact))
	v = binary.BigEndian.AppendUint64(v, uint64(f.fileRows-int64(len(f.deletes))))
	b.Put(backend.Meta, currentKey, binary.BigEndian.AppendUint32(v, crc32.Checksum(v, castagnoli)))
}

// Flushed says that what the last Seal took is committed.
func (s *Store) Flushed() {
	f := s.endFlush(max(blockKept, 2*(s.freshBytes-s.freshTombstoneBytes)))
	s.rows = f.fileRows - int64(len(f.deletes))
	s.flushed = s.sealed
	s.forgetDeleted(f)
	s.trim()
}

// NotFlushed says that what the last Seal took is not committed, and never will be: the next one takes it again.
func (s *Store) NotFlushed() {
	f := s.endFlush(blockKept)
	s.sealed, s.freshBytes = s.flushed, s.freshBytes+f.rowBytes
	s.freshRows += f.rowCount
	s.freshTombstoneBytes += f.tombstoneBytes
	s.sealedDeletes, s.freshDeleteBytes = s.postponed, s.freshDeleteBytes+f.deleteBytes
	s.metaDirty = s.metaDirty || f.metaDirty
}

// endFlush keeps the block for the next flush if it has at most keptBytes.
func (s *Store) endFlush(keptBytes int) *Sealed {
	invariant.Check(s.flush != nil, "end of a flush that was not begun")
	f := s.flush
	s.flush = nil
	if cap(f.block) <= keptBytes && s.FreshOps() > 0 {
		s.block = f.block
	}
	return f
}

// trim drops the oldest flushed rows from an overlay that has grown too large. Views may hold the old one.
func (s *Store) trim() {
	if s.overlayRows <= 2*s.recent.Rows && s.overlayBytes <= 2*s.recent.Bytes {
		return
	}
	cut, size := 0, s.overlayBytes
	for cut < s.flushed && (s.overlayRows > s.recent.Rows || size > s.recent.Bytes) {
		// A whole revision goes or stays.
		rev := s.overlay[cut].Rev.Main
		for ; cut < s.flushed && s.overlay[cut].Rev.Main == rev; cut++ {
			size -= s.overlay[cut].rowBytes()
			s.overlayRows -= s.overlay[cut].rows()
		}
		s.base = rev
	}
	rest := s.overlay[cut:]
	s.overlay = append(make([]Event, 0, 5*len(rest)/2), rest...) // it more than doubles before the next time
	s.flushed -= cut
	s.sealed -= cut
	s.overlayBytes = size
	s.view = nil
}
