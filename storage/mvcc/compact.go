package mvcc

import "github.com/quorumkv/quorumkv/internal/invariant"

// Compact gives up the history below rev, at once for readers; CompactStep removes it bit by bit. What the state at rev
// needs stays, and so does a deletion at rev itself, which a watch from rev must still see.
func (s *Store) Compact(rev int64) error {
	invariant.Check(!s.txn, "compact inside a write transaction")
	switch {
	case rev <= s.compact:
		return ErrCompacted
	case rev > s.revision:
		return ErrFutureRevision
	}
	s.compact = rev
	s.garbageBytes = s.index.past.bytesAt(rev)
	s.metaDirty = true
	s.view = nil
	return nil
}

// CompactStep removes up to max compacted rows from the index and notes them for the next Seal. It reports whether none is
// left.
func (s *Store) CompactStep(max int) (done bool) {
	invariant.Check(!s.txn, "compact step inside a write transaction")
	for ; max > 0 && s.hasCompactable(); max-- {
		if s.compacting.len() == 0 {
			s.compacting.refill(&s.index.past, s.compact)
			s.view = nil
		}
		s.remove(s.compacting.pop())
	}
	if s.hasCompactable() {
		return false
	}
	s.compacting = compactionQueue{}
	if s.finished != s.compact {
		s.finished = s.compact
		s.metaDirty = true
	}
	return true
}

// Compactable is how many rows CompactStep has left to remove.
func (s *Store) Compactable() int { return s.index.past.waitingAt(s.compact) + s.compacting.len() }

// CompactableBytes is the size of the rows that CompactStep has left to remove.
func (s *Store) CompactableBytes() int64 {
	return s.garbageBytes - s.index.past.takenBytes + s.compacting.bytes
}

func (s *Store) hasCompactable() bool {
	return s.compacting.len() > 0 || s.index.past.hasUpTo(s.compact)
}

// remove notes a row for the next Seal. With a deletion its key goes, unless it was put again.
func (s *Store) remove(w compactedRow) {
	s.deletes = append(s.deletes, w.row)
	s.freshDeleteBytes += revisionKeyBytes(w.tombstone())
	if !w.tombstone() {
		return
	}
	if it := s.index.dead.get(w.key).it; it != nil && it.newest == w.row {
		s.index.dead.remove(w.key)
		s.view = nil
	}
}
