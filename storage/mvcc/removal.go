package mvcc

import (
	"github.com/quorumkv/quorumkv/internal/invariant"
)

// A flush may postpone the deletion of compacted rows to the next flush. It deletes a prefix of them, so the file is always in a state at
// which CompactStep could have stopped: a tombstone never goes before the rows that it hides.

// Removals is the number of compacted rows that the flush may delete.
func (f *Sealed) Removals() int { return len(f.removable) }

// RemovalKeys yields the keys of these rows in the bucket Key. It reuses their memory.
func (f *Sealed) RemovalKeys(yield func(key []byte) bool) {
	key := make([]byte, 0, tombstoneBytes)
	for _, w := range f.removable {
		if !yield(appendRevisionKey(key, w.revision(), w.tombstone())) {
			return
		}
	}
}

// LimitRemovals makes AddTo delete only the first n of these rows.
func (f *Sealed) LimitRemovals(n int) { f.deletes = f.removable[:n] }

// Postponed is the number of rows that LimitRemovals has left out.
func (f *Sealed) Postponed() int { return len(f.removable) - len(f.deletes) }

// Postponed returns the number and the size of the compacted rows that the last committed flush has left to the next one. They do not
// count as fresh.
func (s *Store) Postponed() (rows int, bytes int64) { return s.postponed, s.postponedBytes }

// forgetDeleted drops the rows that a committed flush has deleted.
func (s *Store) forgetDeleted(f *Sealed) {
	s.postponedBytes += sizeOfRows(f.removable[s.postponed:]) - sizeOfRows(f.deletes)
	s.postponed, s.sealedDeletes = f.Postponed(), f.Postponed()
	if s.deletes = s.deletes[len(f.deletes):]; s.postponed == 0 {
		invariant.Check(s.postponedBytes == 0, "no rows are postponed, but %d bytes are", s.postponedBytes)
		s.deletes = append([]row(nil), s.deletes...) // releases the memory
	}
}

func sizeOfRows(rows []row) (bytes int64) {
	for _, w := range rows {
		bytes += int64(w.bytes())
	}
	return bytes
}
