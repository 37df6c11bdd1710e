package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// ErrMustRaise rejects a salvage that would keep its history.
var ErrMustRaise = errors.New("the revision must be raised, because omitting corrupt rows leaves gaps in the history")

// bootstrapIndex is the base of a WAL that has every entry of its cluster.
const bootstrapIndex = 1

// openSalvaged loads a temporary copy of the current state, without its corrupt rows. Everything else must be intact: the page tree, the
// leases, the users and roles, and the metadata.
func (s *Source) openSalvaged(fsys env.FS) error {
	db, err := unlessDiverged.OpenReadOnly(fsys, datadir.State)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.CheckTree(); err != nil {
		return err
	}
	state, err := apply.Inspect(db)
	if err != nil {
		return err
	}
	if err := s.readLog(fsys, state.Index); err != nil {
		return err
	}
	if rebuildable := s.logErr == nil && s.log.Corrupt == nil && s.log.Base.Index == bootstrapIndex; rebuildable {
		return fmt.Errorf("a start rebuilds the state from the WAL without loss: %w", backend.ErrDamaged)
	}
	salvage, err := mvcc.PlanSalvage(db)
	if err != nil {
		return err
	}
	scratch, err := db.Scratch()
	if err != nil {
		return err
	}
	if err := salvage.ApplyTo(scratch); err != nil {
		return errors.Join(fmt.Errorf("remove the corrupt rows from a copy in $TMPDIR: %w", err), scratch.Close())
	}
	s.plan.Fallback, s.plan.CorruptRows = "", salvage.Rows()
	return s.load(fsys, scratch)
}

// MayLackKeys reports whether the corrupt rows may affect current values, and not only the history. The WAL is then not replayed: a
// transaction could take another branch than it did, and make writes that never happened.
func (p Plan) MayLackKeys() bool {
	return slices.ContainsFunc(p.CorruptRows, func(r mvcc.CorruptRow) bool { return r.Dropped || !r.Confirmed })
}
