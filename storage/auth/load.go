package auth

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Summary is what the rows of a state cannot say themselves. Load needs it to notice rows that are missing.
type Summary struct {
	Users, Roles uint32
	// Auth is the CRC32C of what the bucket auth says.
	Auth uint32
	// Disabled is that of the State, for which etcd has no place.
	Disabled uint64
}

// Summary returns that of the state.
func (s *State) Summary() Summary {
	on := byte(0)
	if s.Enabled {
		on = 1
	}
	return Summary{
		Users:    uint32(s.users.Len()),
		Roles:    uint32(s.roles.Len()),
		Auth:     checksum([]byte{on}, binary.BigEndian.AppendUint64(nil, s.Revision)),
		Disabled: s.Disabled,
	}
}

// Load reads the state that the rows of a state file add up to.
func Load(tx *bbolt.Tx, want Summary) (*State, error) {
	s := New()
	s.Disabled = want.Disabled
	for _, name := range Buckets {
		bucket := tx.Bucket(name)
		if bucket == nil {
			return nil, fmt.Errorf("find bucket %s: %w", name, backend.ErrDamaged)
		}
		if err := bucket.ForEach(s.loader(name)); err != nil {
			return nil, fmt.Errorf("load users and roles: %w", err)
		}
	}
	if got := s.Summary(); got != want {
		return nil, fmt.Errorf("load users and roles: %+v instead of %+v: %w", got, want, backend.ErrDamaged)
	}
	s.unmergeRolesOf(slices.Collect(s.users.Values()))
	return s, nil
}

// loader returns what takes the rows of a bucket.
func (s *State) loader(bucket []byte) func(key, value []byte) error {
	switch string(bucket) {
	case string(backend.AuthUsers):
		return s.loadUser
	case string(backend.AuthRoles):
		return s.loadRole
	}
	return s.loadNumber
}

func (s *State) loadNumber(key, value []byte) error {
	switch {
	case string(key) == string(keyEnabled) && len(value) == 1 && value[0] <= 1:
		s.Enabled = value[0] == 1
	case string(key) == string(keyRevision) && len(value) == 8:
		s.Revision = binary.BigEndian.Uint64(value)
	default:
		return fmt.Errorf("row %q, %d bytes: %w", key, len(value), backend.ErrDamaged)
	}
	return nil
}

func (s *State) loadUser(key, value []byte) error {
	u, err := decodeUser(key, value)
	if err == nil {
		s.users.Set(u.Name, u)
		s.indexGrants(nil, u)
	}
	return err
}

func (s *State) loadRole(key, value []byte) error {
	r, err := decodeRole(key, value)
	if err == nil {
		s.roles.Set(r.Name, r)
	}
	return err
}
