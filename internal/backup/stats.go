package backup

import (
	"sync/atomic"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// Stats are the figures of a run. They can be read while it runs.
type Stats struct {
	Complete atomic.Pointer[chain.Mark] // the newest mark of this run, or of the run for which it is the spare; nil before the first
	Spare    atomic.Bool
	Failures atomic.Int64 // attempts to read the source or to write the backup
	Chains   atomic.Int64 // that were begun

	FailedSnapshots atomic.Int64 // since a new chain last became complete
}

// noteMark ignores the last mark of an old chain if a new chain is already further.
func (s *Stats) noteMark(m chain.Mark) {
	if known := s.Complete.Load(); known == nil || m.Time.After(known.Time) || m.Revision > known.Revision {
		s.Complete.Store(&m)
	}
}
