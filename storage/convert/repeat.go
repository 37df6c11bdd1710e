package convert

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// Changes are the revisions after a snapshot, with the leases that they need. The error behind the last one is io.EOF. A
// [chain.Part] is one.
type Changes interface {
	Read() (chain.Record, error)
}

// BrokenError means that the changes after a snapshot end too early. Everything up to Last could be restored.
type BrokenError struct {
	Last int64
	Err  error
}

func (e *BrokenError) Error() string { return fmt.Sprintf("after revision %d: %v", e.Last, e.Err) }
func (e *BrokenError) Unwrap() error { return e.Err }

// repeat makes the changes after the snapshot again. No time passes meanwhile, so no lease ends. It returns the number of leases
// that have keys in the end and whose TTL is a guess.
func repeat(m *apply.Machine, o Options) (guessedLeases int, err error) {
	changes, err := o.Later(m.Revision())
	if err != nil {
		return 0, err
	}
	var guessed []int64
	for {
		last := m.Revision()
		r, err := changes.Read()
		switch {
		case errors.Is(err, io.EOF):
			for _, id := range guessed {
				if keys, _ := m.LeaseKeys(id); len(keys) > 0 {
					guessedLeases++
				}
			}
			return guessedLeases, nil
		case err != nil:
		case r.Lease != nil:
			if r.GuessedTTL {
				if _, known := m.LeaseKeys(r.Lease.GetID()); !known {
					guessed = append(guessed, r.Lease.GetID())
				}
			}
			err = m.RepeatGrant(lease.Lease{ID: r.Lease.GetID(), TTL: r.Lease.GetTTL()})
		default:
			err = m.Repeat(r.Revision.GetEvents())
		}
		if err != nil {
			return 0, &BrokenError{last, err}
		}
		if err := flushRepeated(m, o); err != nil {
			return 0, err
		}
	}
}

// repeatBytes and repeatOps bound the revisions between two compactions. They are small, because bbolt holds the new rows of a
// transaction in one array, and moves the rest of that array for each row that is deleted.
const repeatBytes, repeatOps = 4 << 20, 2000

// flushRepeated writes the changes in memory once they fill a batch. Unless the history is to be kept, it compacts them first, so
// that neither the file nor the index grows with the number of revisions.
func flushRepeated(m *apply.Machine, o Options) error {
	if o.Revisions.Exact {
		return flushFullBatch(m, o)
	}
	b := m.Backlog()
	if b.Bytes < repeatBytes && b.Ops < repeatOps {
		return nil
	}
	o.Copied(b.Bytes)
	m.BeginAt(m.Revision())
	if err := compact(m, o); err != nil {
		return err
	}
	return cmp.Or(m.Flush(), o.interrupted())
}

// flushFullBatch writes the changes in memory once they fill a batch.
func flushFullBatch(m *apply.Machine, o Options) error {
	b := m.Backlog()
	if b.Bytes < batchBytes && b.Ops < batchDeletes {
		return nil
	}
	o.Copied(b.Bytes)
	return cmp.Or(m.Flush(), o.interrupted())
}
