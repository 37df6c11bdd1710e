package auth

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// RoleAdd makes a role without permissions.
func (s *State) RoleAdd(r *pb.AuthRoleAddRequest) (Change, error) {
	switch {
	case r.GetName() == "":
		return Change{}, ErrRoleEmpty
	case len(r.GetName()) > maxNameBytes:
		return Change{}, ErrInvalidAuthMgmt
	case s.Role(r.GetName()) != nil:
		return Change{}, ErrRoleAlreadyExist
	}
	return s.setPermissions(r.GetName(), nil), nil
}

// RoleDelete removes a role, and takes it from all users.
func (s *State) RoleDelete(r *pb.AuthRoleDeleteRequest) (Change, error) {
	name := r.GetRole()
	switch {
	case s.Enabled && name == root:
		return Change{}, ErrInvalidAuthMgmt
	case s.Role(name) == nil:
		return Change{}, ErrRoleNotFound
	}
	c := s.begin()
	c.State.roles.Delete(name)
	c.Rows = append(c.Rows, Row{Bucket: backend.AuthRoles, Key: []byte(name)})
	for _, u := range s.usersWith(name) {
		c.setUser(u.with(without(u.Roles, name)))
	}
	return c, nil
}

// RoleGrantPermission gives a role a permission, which takes the place of one for the same range.
func (s *State) RoleGrantPermission(r *pb.AuthRoleGrantPermissionRequest) (Change, error) {
	if r.GetPerm() == nil {
		return Change{}, ErrPermissionNotGiven
	}
	p := permission{bytes.Clone(r.GetPerm().GetKey()), bytes.Clone(r.GetPerm().GetRangeEnd()), r.GetPerm().GetPermType()}
	if _, ok := p.span(); !ok || len(p.key) == 0 {
		return Change{}, ErrInvalidAuthMgmt
	}
	role := s.Role(r.GetName())
	if role == nil {
		return Change{}, ErrRoleNotFound
	}
	list := slices.Clone(role.permissions)
	at, found := slices.BinarySearchFunc(list, p, comparePermissions)
	if found {
		list[at] = p
	} else {
		list = slices.Insert(list, at, p)
	}
	// As in etcd, this is a new auth revision even if the role had the very same permission.
	return s.setPermissions(role.Name, list), nil
}

// RoleRevokePermission takes from a role the permission for this very range.
func (s *State) RoleRevokePermission(r *pb.AuthRoleRevokePermissionRequest) (Change, error) {
	role := s.Role(r.GetRole())
	if role == nil {
		return Change{}, ErrRoleNotFound
	}
	at, found := slices.BinarySearchFunc(role.permissions, permission{key: r.GetKey(), end: r.GetRangeEnd()}, comparePermissions)
	if !found {
		return Change{}, ErrPermissionNotGranted
	}
	return s.setPermissions(role.Name, slices.Delete(slices.Clone(role.permissions), at, at+1)), nil
}

func (s *State) setPermissions(role string, permissions []permission) Change {
	c := s.begin()
	c.setRole(newRole(role, permissions))
	c.State.unmergeRolesOf(c.State.usersWith(role))
	return c
}

// comparePermissions orders them by their ranges. Equal ones are for the same range.
func comparePermissions(a, b permission) int {
	return cmp.Or(bytes.Compare(a.key, b.key), bytes.Compare(a.end, b.end))
}
