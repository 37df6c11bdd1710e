// Package lookahead finds out what the committed but unapplied entries of the Raft log may change.
//
// One entry can take seconds to apply. A request that depends on only a small part of the state, such as one lease, need not wait for
// that: if no entry between the applied index and the request's read index touches that part, the applied state is current for it.
package lookahead

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// Log is the committed part of a member's Raft log.
type Log interface {
	// Committed returns the last entry of the member's log that is known to be committed.
	Committed() (index, term uint64)
	// Entry returns nil if the log does not have that entry.
	Entry(index uint64) *raftpb.Entry
}

// Kind is a kind of change.
type Kind uint8

// The changes that a Scanner records.
const (
	Grant  Kind = iota // of a lease
	Revoke             // of a lease
	Auth               // users, roles, or whether authentication is enabled
)

// Change is what a command does if it succeeds. Only applying the command shows whether it does.
type Change struct {
	Kind  Kind
	Lease int64 // 0 for Auth
}

// step is the number of entries and commands after which Advance returns.
const step = 4096

// Scanner reads each entry at most once. The zero value is ready for use.
type Scanner struct {
	scanned uint64
	last    map[Change]uint64 // the index of the last entry with that change
	found   []found           // in log order, to prune last
}

type found struct {
	Change
	index uint64
}

// Advance scans more of the committed entries after applied. It does a bounded amount of work, and reports whether another call would
// get further.
func (s *Scanner) Advance(log Log, applied uint64) (more bool) {
	s.scanned = max(s.scanned, applied)
	committed, _ := log.Committed()
	for work := s.prune(applied); s.scanned < committed; {
		if work >= step {
			return true
		}
		e := log.Entry(s.scanned + 1)
		if e == nil {
			break
		}
		work += 1 + s.scan(e)
		s.scanned++
	}
	return false
}

// Horizon is the index up to which Pending knows all entries.
func (s *Scanner) Horizon(applied uint64) uint64 { return max(s.scanned, applied) }

// Pending reports whether an entry after applied, up to the horizon, has the change.
func (s *Scanner) Pending(c Change, applied uint64) bool { return s.last[c] > applied }

// prune forgets up to step applied changes, and returns their number.
func (s *Scanner) prune(applied uint64) (count int) {
	for ; count < step && len(s.found) > 0 && s.found[0].index <= applied; count++ {
		if f := s.found[0]; s.last[f.Change] == f.index {
			delete(s.last, f.Change)
		}
		s.found = s.found[1:]
	}
	if len(s.found) == 0 {
		s.last, s.found = nil, nil
	}
	return count
}

// scan records the changes of an entry, and returns the number of its commands.
func (s *Scanner) scan(e *raftpb.Entry) int {
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 {
		return 0
	}
	commands, _ := apply.DecodeBatch(e.GetData()) // an error means that the entry has no commands
	for _, command := range commands {
		c, ok := changeOf(command.Request)
		if !ok {
			continue
		}
		if s.last == nil {
			s.last = map[Change]uint64{}
		}
		s.last[c] = e.GetIndex()
		s.found = append(s.found, found{c, e.GetIndex()})
	}
	return len(commands)
}

// Field numbers of InternalRaftRequest.
const (
	grantField, revokeField      = 8, 9
	firstAuthField, endAuthField = 1000, 1300
)

// changeOf classifies an encoded request by its top-level fields, without decoding keys and values.
func changeOf(request []byte) (c Change, ok bool) {
	for rest := request; len(rest) > 0; {
		field, _, size := protowire.ConsumeField(rest)
		switch {
		case size < 0: // not an InternalRaftRequest
			return Change{}, false
		case field >= firstAuthField && field < endAuthField:
			return Change{Kind: Auth}, true
		case field == grantField, field == revokeField:
			var r pb.InternalRaftRequest
			if proto.Unmarshal(request, &r) != nil {
				return Change{}, false
			}
			if r.LeaseGrant != nil {
				return Change{Grant, r.LeaseGrant.GetID()}, true
			}
			return Change{Revoke, r.LeaseRevoke.GetID()}, true
		}
		rest = rest[size:]
	}
	return Change{}, false
}
