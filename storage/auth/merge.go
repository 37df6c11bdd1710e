package auth

import (
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
)

// The permissions of a user with many roles are merged when the user or one of the roles changes, so that the cost of a request does not
// grow with the number of roles. Users with few roles, the usual case, cost no memory and no work when a role changes.

// withMergedRoles returns a copy of u whose merged ranges match the roles of s.
func (s *State) withMergedRoles(u *User) *User {
	next := *u
	next.merged = nil
	if len(u.Roles) <= rolesAtHand {
		return &next
	}
	var all []permission
	for _, name := range u.Roles {
		if r := s.Role(name); r != nil {
			all = append(all, r.permissions...)
		}
	}
	slices.SortFunc(all, comparePermissions)
	next.merged = &Role{read: join(all, authpb.Permission_READ), write: join(all, authpb.Permission_WRITE)}
	return &next
}

// mergeRolesOf updates the merged ranges of the users. s must not have been published yet.
func (s *State) mergeRolesOf(users []*User) {
	for _, u := range users {
		if len(u.Roles) > rolesAtHand {
			s.users.Set(u.Name, s.withMergedRoles(u))
		}
	}
}
