package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// ErrStopIndex says that [Scope.StopBefore] is not the index of an entry that the recovery would replay.
var ErrStopIndex = errors.New("cannot stop before index")

// ReplayError says that a WAL entry cannot be applied. All entries before it can.
type ReplayError struct {
	Index uint64
	Err   error
}

func (e *ReplayError) Error() string {
	return fmt.Sprintf("the replay of the WAL fails at index %d: %v", e.Index, e.Err)
}

func (e *ReplayError) Unwrap() error { return e.Err }

// selectEntries chooses the entries to replay after the state's index.
func (s *Source) selectEntries(log *wal.Inspection, applied uint64) error {
	last := max(applied, log.Base.Index+uint64(len(log.Entries)))
	if last > applied {
		s.entries = log.Entries[applied-log.Base.Index:]
	}
	stop := s.scope.StopBefore
	switch {
	case stop == 0:
		stop = last + 1
	case stop <= applied:
		return fmt.Errorf("%w %d: the state file already includes all entries up to index %d", ErrStopIndex, stop, applied)
	case stop > last:
		return fmt.Errorf("%w %d: the last readable entry has index %d", ErrStopIndex, stop, last)
	}
	if s.plan.MayLackKeys() {
		stop = applied + 1
	}
	if stop <= last {
		s.entries = s.entries[:stop-applied-1]
		s.plan.Omitted = &Range{stop, last}
	}
	return nil
}

// applyTo applies the entries in slices, as the apply lane does. An entry that crashes the server panics here too, and the operator
// needs its index, so a panic becomes a [ReplayError].
func (s *Source) applyTo(m *apply.Machine) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
		if err != nil {
			applied, _ := m.Applied()
			err = &ReplayError{Index: applied + 1, Err: err}
		}
	}()
	for entries := range slices.Chunk(s.entries, 1000) {
		if _, err := m.Apply(entries, apply.RequestID{}); err != nil {
			return err
		}
	}
	return nil
}
