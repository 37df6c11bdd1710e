package auth

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/wire/protofield"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Tags (field number << 3 | wire type) of authpb's messages and of our fields.
const (
	tagName = 1<<3 | 2 // of users and roles

	tagUserPassword = 2<<3 | 2
	tagUserRole     = 3<<3 | 2
	tagUserOptions  = 4<<3 | 2
	tagNoPassword   = 1 << 3 // in the options

	tagRolePermission = 2<<3 | 2
	tagPermissionType = 1 << 3
	tagPermissionKey  = 2<<3 | 2
	tagPermissionEnd  = 3<<3 | 2

	tagCredentials = 14 << 3
	tagChecksum    = 15<<3 | 5
	checksumBytes  = 1 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encode returns the stored form of a user.
func (u *User) encode() []byte {
	b := protofield.AppendBytes(nil, tagName, []byte(u.Name))
	b = protofield.AppendBytes(b, tagUserPassword, u.Hash)
	for _, role := range u.Roles {
		b = protowire.AppendString(append(b, tagUserRole), role)
	}
	var options []byte
	if u.NoPassword {
		options = []byte{tagNoPassword, 1}
	}
	b = protowire.AppendBytes(append(b, tagUserOptions), options) // which etcd writes even if they are empty
	b = protofield.AppendNumber(b, tagCredentials, u.Credentials)
	return seal(u.Name, b)
}

// encode returns the stored form of a role.
func (r *Role) encode() []byte {
	b := protofield.AppendBytes(nil, tagName, []byte(r.Name))
	var one []byte
	for _, p := range r.permissions {
		one = protofield.AppendNumber(one[:0], tagPermissionType, int64(p.kind))
		one = protofield.AppendBytes(one, tagPermissionKey, p.key)
		one = protofield.AppendBytes(one, tagPermissionEnd, p.end)
		b = protowire.AppendBytes(append(b, tagRolePermission), one)
	}
	return seal(r.Name, b)
}

// seal adds the checksum to a record.
func seal(name string, b []byte) []byte {
	sum := checksum([]byte(name), b)
	return binary.LittleEndian.AppendUint32(append(b, tagChecksum), sum)
}

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// decodeUser is the inverse of encode. It aliases nothing.
func decodeUser(key, stored []byte) (*User, error) {
	var r authpb.User
	if err := unseal(key, stored, &r); err != nil {
		return nil, fmt.Errorf("user %q: %w", key, err)
	}
	u := &User{Name: string(key), Hash: r.GetPassword(), Roles: r.GetRoles(), NoPassword: r.GetOptions().GetNoPassword()}
	if f, _, ok := protofield.Next(r.ProtoReflect().GetUnknown()); ok {
		u.Credentials = f.Number
	}
	if !ascending(u.Roles, strings.Compare) || !bytes.Equal(u.encode(), stored) {
		return nil, fmt.Errorf("user %q, %d unexpected bytes: %w", key, len(stored), backend.ErrDamaged)
	}
	return u, nil
}

// decodeRole is the inverse of encode. It aliases nothing.
func decodeRole(key, stored []byte) (*Role, error) {
	var r authpb.Role
	if err := unseal(key, stored, &r); err != nil {
		return nil, fmt.Errorf("role %q: %w", key, err)
	}
	var permissions []permission
	for _, p := range r.GetKeyPermission() {
		permissions = append(permissions, permission{p.GetKey(), p.GetRangeEnd(), p.GetPermType()})
	}
	role := newRole(string(key), permissions)
	if !ascending(permissions, comparePermissions) || !bytes.Equal(role.encode(), stored) {
		return nil, fmt.Errorf("role %q, %d unexpected bytes: %w", key, len(stored), backend.ErrDamaged)
	}
	return role, nil
}

// unseal checks the checksum of a record and reads what is before it.
func unseal(key, stored []byte, m proto.Message) error {
	n := len(stored) - checksumBytes
	if n < 0 || stored[n] != tagChecksum || binary.LittleEndian.Uint32(stored[n+1:]) != checksum(key, stored[:n]) {
		return fmt.Errorf("%d bytes: checksum: %w", len(stored), backend.ErrDamaged)
	}
	if err := proto.Unmarshal(stored[:n], m); err != nil {
		return fmt.Errorf("%d bytes: %w: %w", len(stored), err, backend.ErrDamaged)
	}
	return nil
}

// ascending reports whether a list is in order and has nothing twice.
func ascending[T any](list []T, compare func(a, b T) int) bool {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			return false
		}
	}
	return true
}
