package apply

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/lease"
)

var (
	keyIndex = []byte("consistent_index")
	keyTerm  = []byte("term")
	keyState = []byte("quorumState")
)

// state is everything that a flush makes durable besides mvcc's revisions.
type state struct {
	// record has the history hash as of the last save. In between [Machine.history] runs ahead of it.
	record
	windows windowPart
	leases  leasePart
	conf    confPart
	members memberPart
	alarms  alarmPart
	checks  checkPart
	roster  rosterPart
	auth    authPart
}

// parts lists all parts in the order of their sums in quorumState. New parts go to the end.
func (s *state) parts() []part {
	return []part{&s.windows, &s.leases, &s.conf, &s.members, &s.alarms, &s.checks, &s.roster, &s.auth}
}

// InitialBatch returns the state of a cluster before its first entry, which counts as the snapshot at index 1, term 1:
// all nodes start with it, so raft never sees its own bootstrap entries.
func InitialBatch(clusterID uint64, members []Member) *backend.Batch {
	s := state{record: record{clusterID: clusterID, index: 1, term: 1}, leases: leasePart{Set: lease.NewSet()}}
	s.hash = foundingHash(0, clusterID, members)
	s.reset(members)
	b := &backend.Batch{}
	s.save(b)
	return b
}

// reset begins a new cluster with these members.
func (s *state) reset(members []Member) {
	members = byID(members)
	level := 0
	if s.roster.now != nil && s.roster.get().Level >= levelCompression { // compressed rows stay, and need their level
		level = s.roster.get().Level
	}
	for _, p := range s.parts() {
		p.reset(members)
	}
	if !s.auth.get().IsNew() { // they stay, and need their level
		level = max(level, levelUsers)
	}
	if level > 0 {
		s.roster.set(&Roster{Level: level, Seats: seatsOf(members, nil), Settled: true})
	}
}

// save adds to b what the file lacks.
func (s *state) save(b *backend.Batch) {
	var sums []uint32
	for _, p := range s.parts() {
		p.save(b)
		sums = append(sums, p.sum())
	}
	b.Put(backend.Meta, keyIndex, binary.BigEndian.AppendUint64(nil, s.index))
	b.Put(backend.Meta, keyTerm, binary.BigEndian.AppendUint64(nil, s.term))
	b.Put(backend.Meta, keyState, s.record.encode(sums))
}

// saved says that the batch of the last save is committed.
func (s *state) saved() {
	for _, p := range s.parts() {
		p.saved()
	}
}

// notSaved says that the batch of the last save will never be committed: the next save has to repeat it.
func (s *state) notSaved() {
	for _, p := range s.parts() {
		p.notSaved()
	}
}

// load reads what the last flush wrote, and verifies it. After [backend.ErrDamaged] the state has to be rebuilt from a peer.
func (s *state) load(tx *bbolt.Tx) error {
	meta, err := bucketOf(tx, backend.Meta)
	if err != nil {
		return err
	}
	parts := s.parts()
	sums := make([]uint32, len(parts))
	if err := s.record.decode(meta.Get(keyState), sums); err != nil {
		return err
	}
	if !is(meta.Get(keyIndex), s.index) || !is(meta.Get(keyTerm), s.term) {
		return fmt.Errorf("compare applied index %d, term %d with etcd's record: %w", s.index, s.term, backend.ErrDamaged)
	}
	for i, p := range parts {
		if err := p.load(tx, sums[i]); err != nil {
			return err
		}
	}
	return nil
}

func bucketOf(tx *bbolt.Tx, name []byte) (*bbolt.Bucket, error) {
	bucket := tx.Bucket(name)
	if bucket == nil {
		return nil, fmt.Errorf("find bucket %s: %w", name, backend.ErrDamaged)
	}
	return bucket, nil
}

func is(b []byte, v uint64) bool { return len(b) == 8 && binary.BigEndian.Uint64(b) == v }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(parts ...[]byte) uint32 {
	sum := uint32(0)
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}
