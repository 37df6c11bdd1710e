package leases

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/lookahead"
)

// State is what a leader reads of its member's Raft log and applied state.
type State interface {
	// Committed returns the last entry of the member's log that is known to be committed.
	Committed() (index, term uint64)
	// Entry returns nil if the log does not have that entry. The entry need not be committed or durable.
	Entry(index uint64) *raftpb.Entry
	// Keys is the number of keys attached to a lease.
	Keys(id int64) int
}

// unapplied tells a leader for which leases its table is current although it has not applied all committed entries.
type unapplied struct {
	lookahead.Scanner
	// base is a committed index in the leader's own term, or 0 while none is known. A revocation that an earlier leader proposed is either
	// before base or will never be committed.
	base uint64
	// wanted is the highest index that a question has to be covered to. It exceeds the commit index while a follower may commit first.
	wanted uint64
}

// scanRange extends the scan beyond the entries that are committed and durable here, so that a keep-alive waits for no disk. After base, the
// leader's log only grows during its term. An entry that is never committed defers a keep-alive needlessly, which is safe.
type scanRange struct {
	State
	wanted uint64
}

func (r scanRange) Committed() (index, term uint64) {
	index, term = r.State.Committed()
	return max(index, r.wanted), term
}

// lookAhead reads more of the entries that are not applied.
func (l *Lessor) lookAhead(s Standing) {
	u, state := &l.lead.unapplied, l.cfg.State
	if state == nil {
		return
	}
	if u.base == 0 {
		index, term := state.Committed()
		if term != l.lead.term {
			return
		}
		u.base = index
	}
	if u.Advance(scanRange{state, u.wanted}, s.Applied) {
		l.host.Schedule()
	}
}

// mayBeReplaced reports whether an ID may belong to another lease at the end of the leader's log.
func (l *Lessor) mayBeReplaced(id int64) bool {
	s, u := l.host.Standing(), &l.lead.unapplied
	if u.Horizon(s.Applied) < s.Last {
		u.wanted = max(u.wanted, s.Last)
		l.lookAhead(s)
	}
	return u.Horizon(s.Applied) < s.Last || u.changes(s, id, true) && u.changes(s, id, false)
}

// covers reports whether every entry up to index, and every entry of earlier terms, is applied or scanned.
func (u *unapplied) covers(s Standing, index uint64) bool {
	return (s.Settled || u.base != 0) && u.Horizon(s.Applied) >= max(index, u.base)
}

// changes reports whether a scanned entry may revoke a lease that exists, or grant a lease that does not.
func (u *unapplied) changes(s Standing, id int64, exists bool) bool {
	kind := lookahead.Grant
	if exists {
		kind = lookahead.Revoke
	}
	return u.Pending(lookahead.Change{Kind: kind, Lease: id}, s.Applied)
}
