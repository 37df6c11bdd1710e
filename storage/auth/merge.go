package auth

import (
	"slices"
	"sync" //determinism:ok every caller computes the same ranges

	"go.etcd.io/etcd/api/v3/authpb"
)

// mergedRoles has the ranges of all roles of a user who has many, so that the cost of a request does not grow with their number. The first
// request after a change merges them. A series of grants, or its replay, would otherwise sort all permissions again for each grant.
type mergedRoles struct {
	once        sync.Once
	read, write []span
}

// mergedRanges returns what the roles of u allow. Every state that has this very u has the same roles for it.
func (s *State) mergedRanges(u *User) (read, write []span) {
	m := u.merged
	m.once.Do(func() {
		var all []permission
		for _, name := range u.Roles {
			if r := s.Role(name); r != nil {
				all = append(all, r.permissions...)
			}
		}
		slices.SortFunc(all, comparePermissions)
		m.read, m.write = join(all, authpb.Permission_READ), join(all, authpb.Permission_WRITE)
	})
	return m.read, m.write
}

// unmerged returns a copy of u whose ranges have yet to be merged. Users with few roles, the usual case, need no merged ranges.
func (u *User) unmerged() *User {
	next := *u
	next.merged = nil
	if len(u.Roles) > rolesAtHand {
		next.merged = new(mergedRoles)
	}
	return &next
}

// unmergeRolesOf discards the merged ranges of the users. s must not have been published yet.
func (s *State) unmergeRolesOf(users []*User) {
	for _, u := range users {
		if len(u.Roles) > rolesAtHand {
			s.users.Set(u.Name, u.unmerged())
		}
	}
}
