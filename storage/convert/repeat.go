package convert

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/chain"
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

// repeat replays the changes after the snapshot. It returns the number of restored leases whose TTL is a guess.
func repeat(m *apply.Machine, o Options) (guessedLeases int, err error) {
	changes, err := o.Later(m.Revision())
	if err != nil {
		return 0, err
	}
	replay := newChainReplay(m)
	for {
		last := m.Revision()
		r, err := changes.Read()
		switch {
		case errors.Is(err, io.EOF):
			return replay.guessedLeases(), nil
		case err != nil:
		case r.Lease != nil:
			err = replay.lease(r)
		default:
			err = replay.revision(r.Revision.GetEvents())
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
