package auth

import (
	"encoding/binary"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Change is what a request leads to. If it changes nothing, State is the old one and there are no rows.
type Change struct {
	State *State
	Rows  []Row
}

// Row is what the state file has for a key from a change on: a value, or nothing if Value is nil.
type Row struct{ Bucket, Key, Value []byte }

// maxNameBytes is the length of the longest name. Names are keys of the state file.
const maxNameBytes = bbolt.MaxKeySize

var (
	keyEnabled  = []byte("authEnabled")
	keyRevision = []byte("authRevision")
)

// Enable switches auth on. There has to be somebody who can switch it off.
func (s *State) Enable() (Change, error) {
	if s.Enabled {
		return Change{State: s}, nil
	}
	switch u := s.User(root); {
	case u == nil:
		return Change{}, ErrRootUserNotExist
	case !u.HasRole(root):
		return Change{}, ErrRootRoleNotExist
	}
	next := *s
	next.Enabled = true
	return Change{&next, []Row{{backend.Auth, keyEnabled, []byte{1}}}}, nil
}

// Disable switches auth off.
func (s *State) Disable() Change {
	if !s.Enabled {
		return Change{State: s}
	}
	c := s.begin()
	c.State.Enabled = false
	c.State.Disabled = c.State.Revision
	c.Rows = append(c.Rows, Row{backend.Auth, keyEnabled, []byte{0}})
	return c
}

// begin returns a state that may be changed until it is handed out, at the next auth revision.
func (s *State) begin() Change {
	next := *s
	next.users, next.roles, next.grants = s.users.CloneImmutable(), s.roles.CloneImmutable(), s.grants.CloneImmutable()
	next.Revision++
	return Change{&next, []Row{{backend.Auth, keyRevision, binary.BigEndian.AppendUint64(nil, next.Revision)}}}
}

func (c *Change) setUser(u *User) {
	before, _ := c.State.users.Set(u.Name, u.unmerged())
	c.State.indexGrants(before, u)
	c.Rows = append(c.Rows, Row{backend.AuthUsers, []byte(u.Name), u.encode()})
}

func (c *Change) setRole(r *Role) {
	c.State.roles.Set(r.Name, r)
	c.Rows = append(c.Rows, Row{backend.AuthRoles, []byte(r.Name), r.encode()})
}
