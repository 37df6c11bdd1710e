package auth

import (
	"encoding/base64"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// UserAdd makes a user without roles.
func (s *State) UserAdd(r *pb.AuthUserAddRequest) (Change, error) {
	switch {
	case r.GetName() == "":
		return Change{}, ErrUserEmpty
	case len(r.GetName()) > maxNameBytes:
		return Change{}, ErrInvalidAuthMgmt
	case s.User(r.GetName()) != nil:
		return Change{}, ErrUserAlreadyExist
	}
	return s.setPassword(User{Name: r.GetName(), NoPassword: r.GetOptions().GetNoPassword()}, r.GetHashedPassword())
}

// UserChangePassword gives a user another password. One who has none for good stays without.
func (s *State) UserChangePassword(r *pb.AuthUserChangePasswordRequest) (Change, error) {
	u := s.User(r.GetName())
	if u == nil {
		return Change{}, ErrUserNotFound
	}
	return s.setPassword(*u, r.GetHashedPassword())
}

func (s *State) setPassword(u User, hashed string) (Change, error) {
	if !u.NoPassword {
		var err error
		if u.Hash, err = base64.StdEncoding.DecodeString(hashed); err != nil {
			return Change{}, ErrInvalidAuthMgmt
		}
	}
	c := s.begin()
	u.Credentials = c.State.Revision
	c.setUser(&u)
	return c, nil
}

// UserDelete removes a user.
func (s *State) UserDelete(r *pb.AuthUserDeleteRequest) (Change, error) {
	switch name := r.GetName(); {
	case s.Enabled && name == root:
		return Change{}, ErrInvalidAuthMgmt
	case s.User(name) == nil:
		return Change{}, ErrUserNotFound
	}
	c := s.begin()
	deleted, _ := c.State.users.Delete(r.GetName())
	c.State.indexGrants(deleted, nil)
	c.Rows = append(c.Rows, Row{Bucket: backend.AuthUsers, Key: []byte(r.GetName())})
	return c, nil
}

// UserGrantRole gives a user a role. Only root need not exist.
func (s *State) UserGrantRole(r *pb.AuthUserGrantRoleRequest) (Change, error) {
	u := s.User(r.GetUser())
	switch {
	case u == nil:
		return Change{}, ErrUserNotFound
	case r.GetRole() != root && s.Role(r.GetRole()) == nil:
		return Change{}, ErrRoleNotFound
	case u.HasRole(r.GetRole()):
		return Change{State: s}, nil
	}
	at, _ := slices.BinarySearch(u.Roles, r.GetRole())
	return s.setRoles(u, slices.Insert(slices.Clone(u.Roles), at, r.GetRole())), nil
}

// UserRevokeRole takes a role from a user.
func (s *State) UserRevokeRole(r *pb.AuthUserRevokeRoleRequest) (Change, error) {
	u := s.User(r.GetName())
	switch {
	case s.Enabled && r.GetName() == root && r.GetRole() == root:
		return Change{}, ErrInvalidAuthMgmt
	case u == nil:
		return Change{}, ErrUserNotFound
	case !u.HasRole(r.GetRole()):
		return Change{}, ErrRoleNotGranted
	}
	return s.setRoles(u, without(u.Roles, r.GetRole())), nil
}

func (s *State) setRoles(u *User, roles []string) Change {
	c := s.begin()
	c.setUser(u.with(roles))
	return c
}

func (u *User) with(roles []string) *User {
	next := *u
	next.Roles = roles
	return &next
}

func without(roles []string, role string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(r string) bool { return r == role })
}
