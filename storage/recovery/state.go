package recovery

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/internal/readerr"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// unlessDiverged reads a quarantined state again, except one that differs from the majority's: no check can find that fault.
var unlessDiverged = backend.Options{Recheck: apply.Recheckable}

// errNotContinued rejects an intact state.
var errNotContinued = errors.New("the WAL does not continue it")

// openState loads the current state or, if that is lost, the newest other state that is intact and that the WAL continues. A salvage
// comes last, because it loses data.
func (s *Source) openState(fsys env.FS) error {
	db, cause := unlessDiverged.OpenReadOnly(fsys, datadir.State)
	if cause == nil {
		cause = s.load(fsys, db)
	}
	if cause == nil || readerr.Inconclusive(cause) {
		return cause
	}
	if lost(cause) {
		if err := s.openFallback(fsys); !lost(err) {
			return err
		}
	}
	if lost(cause) && s.scope.Salvage {
		if err := s.openSalvaged(fsys); !lost(err) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", ErrStateUnusable, cause)
}

// lost reports whether err shows that a state is corrupt, missing or outdated.
func lost(err error) bool {
	return !readerr.Inconclusive(err) && (errors.Is(err, backend.ErrDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, errNotContinued))
}

func (s *Source) openFallback(fsys env.FS) error {
	files, err := unlessDiverged.Files(fsys, datadir.State)
	if err != nil {
		return err
	}
	for _, file := range files {
		s.plan.Fallback, err = file, s.tryCommit(fsys, file, false)
		if errors.Is(err, backend.ErrDamaged) {
			s.plan.Fallback, err = "the previous commit of "+file, s.tryCommit(fsys, file, true)
		}
		if !lost(err) {
			return err
		}
	}
	return fs.ErrNotExist
}

// tryCommit loads a commit that passes the full check, and whose last entry is in the WAL.
func (s *Source) tryCommit(fsys env.FS, file string, previous bool) error {
	db, err := backend.OpenCommit(fsys.MapPath(file), previous)
	if err != nil {
		return err
	}
	if err := s.load(fsys, db); err != nil {
		return err
	}
	applied, term := s.machine.Applied()
	if inLog, ok := s.log.Term(applied); !ok || inLog != term {
		return errNotContinued
	}
	return apply.Verify(db, applied)
}

// load makes db the source's state, and reads the WAL for it.
func (s *Source) load(fsys env.FS, db *backend.DB) (err error) {
	_ = s.Close() // a rejected state, which was only read
	s.db = db
	if s.machine, err = apply.Open(db, s.id.ClusterID, mvcc.Recent{Rows: -1}); err != nil {
		return err
	}
	applied, _ := s.machine.Applied()
	return s.readLog(fsys, applied)
}

// readLog reads the WAL for a state that ends at the given index.
func (s *Source) readLog(fsys env.FS, applied uint64) error {
	s.log, s.logErr = wal.Inspect(fsys, datadir.WAL, wal.Config{Seed: s.id.Incarnation}, applied, nil)
	if readerr.Inconclusive(s.logErr) {
		return s.logErr
	}
	if base := s.log.Base.Index; applied < base {
		return fmt.Errorf("it ends at index %d, and %w: the WAL begins after index %d", applied, errNotContinued, base)
	}
	return nil
}
