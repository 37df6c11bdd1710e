package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

const (
	// maxCorruptRows bounds the report of a salvage, and its work, which is the product of the corrupt and the intact rows.
	maxCorruptRows = 1000
	// salvageCommitRows is the number of removals in one commit. Each may rewrite a leaf with large values.
	salvageCommitRows = 32
)

// Salvage removes corrupt rows from a key space, together with all older rows of their keys, so that no older value takes the place of a
// lost one. The history then has gaps, and must be compacted before a client reads it.
type Salvage struct {
	db       *backend.DB
	meta     Store
	suspects []*suspectRow
	// cuts has, for each affected key, the row key before which all its rows are removed.
	cuts map[string][]byte
}

// PlanSalvage only reads db. The error matches backend.ErrDamaged if corrupt rows are not the only damage: the keys of rows that are
// missing altogether cannot be named.
func PlanSalvage(db *backend.DB) (*Salvage, error) {
	s := &Salvage{db: db, cuts: map[string][]byte{}}
	if err := db.Read(s.meta.readMeta); err != nil {
		return nil, err
	}
	for _, pass := range []func() error{s.findSuspects, s.correctKeys, s.findCuts} {
		if err := pass(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Rows returns the corrupt rows, oldest first.
func (s *Salvage) Rows() (rows []CorruptRow) {
	for _, suspect := range s.suspects {
		rows = append(rows, suspect.describe())
	}
	return rows
}

// each visits all rows in order. A row is valid only during its visit.
func (s *Salvage) each(visit func(*storedRow)) error {
	return s.db.Read(func(tx *bbolt.Tx) error {
		for rows := s.db.Rows(tx, backend.Key); ; {
			k, v, err := rows.Next()
			if k == nil || err != nil {
				return err
			}
			visit(readStoredRow(k, v))
		}
	})
}

func (s *Salvage) findSuspects() error {
	var rows int64
	err := s.each(func(r *storedRow) {
		if rows++; !r.intact && len(s.suspects) <= maxCorruptRows {
			s.suspects = append(s.suspects, &suspectRow{storedRow: r.clone()})
		}
	})
	switch {
	case err != nil:
		return err
	case rows != s.meta.rows:
		return fmt.Errorf("%d rows instead of %d: %w", rows, s.meta.rows, backend.ErrDamaged)
	case len(s.suspects) > maxCorruptRows:
		return fmt.Errorf("more than %d corrupt rows: %w", maxCorruptRows, backend.ErrDamaged)
	}
	return nil
}

func (s *Salvage) correctKeys() error {
	return s.each(func(r *storedRow) {
		if !r.intact {
			return
		}
		for _, suspect := range s.suspects {
			suspect.tryKeyOf(r)
		}
	})
}

// findCuts follows the histories of all keys, because a row with an unreadable key leaves a gap in one of them.
func (s *Salvage) findCuts() error {
	histories := map[string]*item{}
	pending := map[string][]*suspectRow{} // since the last intact row of a key
	seen, gaps, unexplained := 0, 0, false
	err := s.each(func(r *storedRow) {
		if seen < len(s.suspects) && bytes.Equal(r.rowKey, s.suspects[seen].rowKey) {
			suspect := s.suspects[seen]
			seen++
			key := string(suspect.kv.Key)
			if previous := histories[key]; previous != nil {
				suspect.follows(previous)
			}
			pending[key], s.cuts[key] = append(pending[key], suspect), suspect.rowKey
			return
		}
		key := string(r.kv.Key)
		for _, suspect := range pending[key] {
			suspect.precedes(r)
		}
		delete(pending, key)
		if !continues(histories[key], r.row, &r.kv) {
			gaps++
			unexplained = unexplained || gaps > seen
			s.cuts[key] = slices.Clone(r.rowKey)
		}
		histories[key] = r.history()
	})
	if err == nil && unexplained {
		return fmt.Errorf("the history has gaps that no corrupt row explains: %w", backend.ErrDamaged)
	}
	return err
}

// ApplyTo removes the rows from a copy of the planned file. After an error the copy must be discarded.
func (s *Salvage) ApplyTo(to *backend.DB) error {
	var removed [][]byte
	for _, suspect := range s.suspects {
		removed = append(removed, suspect.rowKey)
	}
	err := s.each(func(r *storedRow) {
		if r.intact && bytes.Compare(r.rowKey, s.cuts[string(r.kv.Key)]) < 0 {
			removed = append(removed, slices.Clone(r.rowKey))
		}
	})
	if err != nil {
		return err
	}
	meta := Sealed{revision: s.meta.revision, compact: s.meta.compact, finished: s.meta.finished, fileRows: s.meta.rows}
	for rowKeys := range slices.Chunk(removed, salvageCommitRows) {
		var b backend.Batch
		for _, rowKey := range rowKeys {
			b.Delete(backend.Key, rowKey)
		}
		meta.fileRows -= int64(len(rowKeys))
		meta.putMeta(&b)
		if err := to.Commit(&b); err != nil {
			return err
		}
	}
	return nil
}
