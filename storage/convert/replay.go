package convert

import (
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// Log is the part of etcd's WAL that its database file does not contain yet.
type Log interface {
	// Each calls visit with every request to replay, in order, and returns its first error.
	Each(visit func(index uint64, r *pb.InternalRaftRequest) error) error
	// Last returns the position of the last entry. The new cluster's log continues from there.
	Last() (index, term uint64)
}

// ReplayError means that a request of a [Log] could not be applied with the outcome that it had in etcd.
type ReplayError struct {
	Index uint64
	Err   error
}

func (e *ReplayError) Error() string { return fmt.Sprintf("replay entry %d: %v", e.Index, e.Err) }
func (e *ReplayError) Unwrap() error { return e.Err }

// ErrLostLease means that a request names a lease that has keys but no record in the file. The conversion creates such a lease, so the
// request would have another outcome than in etcd.
var ErrLostLease = errors.New("the request names a lease that has keys but is missing from the database")

// replay applies the log to an adopted state that has its users.
func (s *Source) replay(m *apply.Machine, o Options) error {
	lost, err := s.lostLeases(m)
	if err != nil {
		return err
	}
	err = o.Log.Each(func(index uint64, r *pb.InternalRaftRequest) error {
		if len(lost) > 0 && namesLease(r, lost) {
			return &ReplayError{index, ErrLostLease}
		}
		if err := m.Replay(r); err != nil {
			return &ReplayError{index, err}
		}
		return flushFullBatch(m, o)
	})
	if err != nil {
		return err
	}
	o.Copied(m.Backlog().Bytes)
	m.ContinueAt(o.Log.Last())
	return o.interrupted()
}

// lostLeases returns the leases that [apply.Adopt] has created.
func (s *Source) lostLeases(m *apply.Machine) (map[int64]bool, error) {
	lost := map[int64]bool{}
	return lost, s.file.Read(func(tx *bbolt.Tx) error {
		stored, err := lease.Import(tx)
		if err != nil {
			return err
		}
		for _, l := range m.Leases() {
			if !stored.Has(l.ID) {
				lost[l.ID] = true
			}
		}
		return nil
	})
}

func namesLease(r *pb.InternalRaftRequest, leases map[int64]bool) bool {
	for op := range apply.EachOp(r.GetTxn()) {
		if leases[op.GetRequestPut().GetLease()] {
			return true
		}
	}
	return leases[r.GetPut().GetLease()] || leases[r.GetLeaseGrant().GetID()] || leases[r.GetLeaseRevoke().GetID()]
}
