package auth

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/wire/protofield"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Snapshots for clients have the users and roles as etcd writes them: without our fields, which etcd would keep when it changes a record,
// so that they would be wrong.

// Buckets lists those that a store fills.
var Buckets = [][]byte{backend.Auth, backend.AuthUsers, backend.AuthRoles}

// Export calls add with each row of a bucket, as etcd writes it. want is the summary of the state that the rows add up to. What add gets
// aliases the file. changes are those that the file lacks.
func Export(tx *bbolt.Tx, changes backend.Uncommitted, bucket []byte, want Summary, add func(key, value []byte) error) error {
	s := New()
	load := s.loader(bucket)
	err := changes.ForEach(bucket, tx.Bucket(bucket).Cursor(), func(key, value []byte) error {
		if err := load(key, value); err != nil {
			return err
		}
		return add(key, value[:len(value)-s.ownBytes(bucket, key)])
	})
	if err != nil {
		return err
	}
	got := s.Summary()
	if bytes.Equal(bucket, backend.Auth) && got.Auth != want.Auth || bytes.Equal(bucket, backend.AuthUsers) && got.Users != want.Users ||
		bytes.Equal(bucket, backend.AuthRoles) && got.Roles != want.Roles {
		return fmt.Errorf("export %s: %+v instead of %+v: %w", bucket, got, want, backend.ErrDamaged)
	}
	return nil
}

// ownBytes is how long our fields at the end of a record are.
func (s *State) ownBytes(bucket, key []byte) int {
	switch string(bucket) {
	case string(backend.AuthUsers):
		return protofield.NumberSize(s.User(string(key)).Credentials) + checksumBytes
	case string(backend.AuthRoles):
		return checksumBytes
	}
	return 0
}

// Import reads the users and roles of a file that etcd or [Export] has written. The change has all rows of a new state file. Whoever got a
// token or a password from the old cluster has it from before the present auth revision.
func Import(tx *bbolt.Tx) (Change, error) {
	revision, enabled := StoredStatus(tx)
	return ImportRecords(revision, enabled, StoredRecords(tx, backend.AuthUsers), StoredRecords(tx, backend.AuthRoles))
}

// StoredStatus returns the auth revision of a snapshot file, and whether authentication is enabled in it.
func StoredStatus(tx *bbolt.Tx) (revision uint64, enabled bool) {
	revision = New().Revision
	if b := tx.Bucket(backend.Auth); b != nil {
		enabled = string(b.Get(keyEnabled)) == "\x01"
		if stored := b.Get(keyRevision); len(stored) == 8 {
			revision = max(revision, binary.BigEndian.Uint64(stored))
		}
	}
	return revision, enabled
}

// Records calls visit with each user, or each role, in etcd's encoding.
type Records func(visit func(name, record []byte) error) error

// StoredRecords returns the records in a bucket of a snapshot file. The bucket may be missing.
func StoredRecords(tx *bbolt.Tx, bucket []byte) Records {
	if b := tx.Bucket(bucket); b != nil {
		return b.ForEach
	}
	return func(func(_, _ []byte) error) error { return nil }
}

// ImportRecords is [Import] for records that were copied out of a snapshot file.
func ImportRecords(revision uint64, enabled bool, users, roles Records) (Change, error) {
	c := Change{State: New()}
	s := c.State
	s.Revision, s.Enabled = revision, enabled
	if err := c.importRoles(roles); err != nil {
		return Change{}, fmt.Errorf("import roles: %w", err)
	}
	if err := c.importUsers(users); err != nil {
		return Change{}, fmt.Errorf("import users: %w", err)
	}
	if s.IsNew() {
		return Change{State: s}, nil
	}
	on := byte(0)
	if s.Enabled {
		on = 1
	}
	c.Rows = append(c.Rows, Row{backend.Auth, keyEnabled, []byte{on}},
		Row{backend.Auth, keyRevision, binary.BigEndian.AppendUint64(nil, s.Revision)})
	return c, nil
}

func (c *Change) importRoles(records Records) error {
	return importAll(records, func(name string, r *authpb.Role) {
		var list []permission
		for _, p := range r.GetKeyPermission() {
			list = append(list, permission{p.GetKey(), p.GetRangeEnd(), p.GetPermType()})
		}
		slices.SortStableFunc(list, comparePermissions)
		joined := list[:0]
		for _, p := range list {
			last := len(joined) - 1
			switch {
			case last < 0 || comparePermissions(joined[last], p) != 0:
				joined = append(joined, p)
			case joined[last].kind != p.kind: // etcd may have two for one range, and both count
				joined[last].kind = authpb.Permission_READWRITE
			}
		}
		c.setRole(newRole(name, joined))
	})
}

func (c *Change) importUsers(records Records) error {
	return importAll(records, func(name string, r *authpb.User) {
		roles := slices.Compact(slices.Sorted(slices.Values(r.GetRoles())))
		roles = slices.DeleteFunc(roles, func(role string) bool { return role != root && c.State.Role(role) == nil })
		c.setUser(&User{
			Name: name, Hash: r.GetPassword(), Roles: roles, NoPassword: r.GetOptions().GetNoPassword(), Credentials: c.State.Revision,
		})
	})
}

// importAll calls take with each record.
func importAll[M any, P interface {
	*M
	proto.Message
	GetName() []byte
}](records Records, take func(name string, record P)) error {
	return records(func(key, value []byte) error {
		record := P(new(M))
		if err := proto.Unmarshal(value, record); err != nil || !bytes.Equal(record.GetName(), key) {
			return fmt.Errorf("record %q, %d bytes: %w", key, len(value), backend.ErrDamaged)
		}
		take(string(key), record)
		return nil
	})
}
