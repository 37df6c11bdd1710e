// Package lease owns the set of leases as the log decides it: which exist, with what time to live, and which keys they
// hold. When a lease ends is not known here; that is the business of raftnode, which owns the clock.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A [Set] belongs to one goroutine, the apply lane. It is deterministic: keys come in byte order, leases in order of ids.
// Other goroutines read a [View].
//
// What is stored are the leases alone. Which keys they hold follows from the pairs of the key space, so it is gathered
// again at each start ([Set.Attach]) and cannot contradict them.
//
// # Format
//
// Bucket lease, as in etcd:
//
//	key     bytes  content
//	   0        8  id, big endian
//
//	value   bytes  content
//	   0        n  leasepb.Lease, the bytes that etcd stores: ID = 1, TTL = 2 (varints); RemainingTTL = 3 is never
//	               written, and passed over when read
//	   n        1  0x7d: protobuf field 15, fixed32, which etcd skips as unknown
//	 n+1        4  CRC32C of the key and the first n bytes, little endian
//
// How many records there are stands in apply's own record, so a lost one is noticed too.
package lease

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/internal/ordered"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// MaxTTL is the longest time to live, in seconds, that a lease may be granted, as in etcd.
const MaxTTL = 9_000_000_000

// Lease is what a lease was granted with.
type Lease struct {
	ID int64
	// TTL is in seconds.
	TTL int64
}

// Valid tells whether such a lease can exist.
func (l Lease) Valid() bool { return l.ID != 0 && l.TTL > 0 && l.TTL <= MaxTTL }

// Set is the set of leases.
type Set struct {
	leases ordered.Map[int64, *held]
	// attached and attachedBytes are the number and the total length of the keys of all leases.
	attached      int
	attachedBytes int64
	// changes are the grants and revocations that are not in the state file yet, oldest first: those of the flush under way,
	// sealed many, and then the fresh ones.
	changes []change
	sealed  int

	// view is the last snapshot, or nil if the set has changed since. generation grows with each snapshot.
	view       *View
	generation uint64
}

// NewSet returns a set without leases.
//
//go:noinline
func NewSet() *Set { return &Set{leases: ordered.NewMap[int64, *held]()} }

// held is a lease with the keys attached to it.
type held struct {
	Lease
	keys Keys
	// generation is the set's when this value was created. A value of an older generation may be part of a snapshot, and is immutable.
	generation uint64
}

type change struct {
	Lease
	revoked bool
}

// Len is the number of leases.
func (s *Set) Len() int { return s.leases.Len() }

// Has reports whether a lease exists.
func (s *Set) Has(id int64) bool {
	return s.leases.Contains(id)
}

// All lists the leases in order of ids.
func (s *Set) All() []Lease {
	all := make([]Lease, 0, s.leases.Len())
	for h := range s.leases.Values() {
		all = append(all, h.Lease)
	}
	return all
}

// Grant adds a lease, which must not exist yet.
func (s *Set) Grant(l Lease) {
	_, exists := s.leases.Set(l.ID, &held{Lease: l, generation: s.generation})
	invariant.Check(!exists, "lease %x is granted twice", l.ID)
	s.view = nil
	s.changes = append(s.changes, change{Lease: l})
}

// Revoke removes a lease, which must exist and hold no key any more.
func (s *Set) Revoke(id int64) {
	keys := s.Drop(id)
	invariant.Check(keys.Len() == 0, "lease %x is revoked and holds %d keys", id, keys.Len())
}

// Drop removes a lease, which must exist, and returns the keys that were attached to it.
func (s *Set) Drop(id int64) Keys {
	h, exists := s.leases.Delete(id)
	invariant.Check(exists, "lease %x is revoked and does not exist", id)
	s.view = nil
	s.changes = append(s.changes, change{Lease: h.Lease, revoked: true})
	s.attached, s.attachedBytes = s.attached-h.keys.Len(), s.attachedBytes-h.keys.bytes
	return h.keys
}

// mutable returns a lease that is about to be modified, or nil if it does not exist. It copies a lease that a snapshot shares.
func (s *Set) mutable(id int64) *held {
	h, ok := s.leases.Lookup(id)
	if !ok {
		return nil
	}
	if h.generation != s.generation {
		h = &held{Lease: h.Lease, keys: h.keys.clone(), generation: s.generation}
		s.leases.Set(id, h)
	}
	s.view = nil
	return h
}

// Attach makes a lease, if there is one of that id, hold a key. It reports whether there is.
func (s *Set) Attach(id int64, key string) bool {
	h := s.mutable(id)
	if h == nil {
		return false
	}
	if h.keys.add(key) {
		s.attached, s.attachedBytes = s.attached+1, s.attachedBytes+int64(len(key))
	}
	return true
}

// Detach makes a lease let go of a key.
func (s *Set) Detach(id int64, key string) {
	h := s.mutable(id)
	invariant.Check(h != nil, "key %q is detached from lease %x, which does not exist", key, id)
	if h.keys.remove(key) {
		s.attached, s.attachedBytes = s.attached-1, s.attachedBytes-int64(len(key))
	}
}

// Held returns the keys of a lease without copying them. They are valid until the next Attach or Detach for that lease. ok is false
// when there is no such lease.
func (s *Set) Held(id int64) (keys Keys, ok bool) {
	h, ok := s.leases.Lookup(id)
	if !ok {
		return Keys{}, false
	}
	return h.keys, true
}

// Keys lists the keys of a lease in order. ok is false when there is no such lease.
func (s *Set) Keys(id int64) (keys []string, ok bool) {
	held, ok := s.Held(id)
	return slices.AppendSeq(slices.Grow(keys, held.Len()), held.All()), ok
}

// Fresh is the number of changes that the next Seal makes.
func (s *Set) Fresh() int { return len(s.changes) - s.sealed }

// Seal adds to b what the state file does not hold yet. The set may change at once, but the next Seal comes only after
// Flushed or NotFlushed.
func (s *Set) Seal(b *backend.Batch) {
	for i := range s.changes {
		c := &s.changes[i]
		if c.revoked {
			b.Delete(backend.Lease, recordKey(c.ID))
		} else {
			b.Put(backend.Lease, recordKey(c.ID), c.encode())
		}
	}
	s.sealed = len(s.changes)
}

// Flushed says that the batch of the last Seal was committed.
func (s *Set) Flushed() { s.changes, s.sealed = slices.Clone(s.changes[s.sealed:]), 0 }

// NotFlushed says that the batch of the last Seal was not committed, and never will be: the next one makes its changes again.
func (s *Set) NotFlushed() { s.sealed = 0 }
