package auth

import (
	"strconv"
	"strings"
)

// State.grants is an index from roles to their users, so that changing or deleting a role does not visit all users. It is derived
// from the users, and is not stored.

// grantPrefix begins the index keys of a role. It includes the length of the name, because a name may contain any byte.
func grantPrefix(role string) string { return strconv.Itoa(len(role)) + " " + role }

// indexGrants updates the index for a user that changes from before to after. Either is nil if the user does not exist then. s must
// not have been published yet.
func (s *State) indexGrants(before, after *User) {
	if before != nil {
		for _, role := range before.Roles {
			if after == nil || !after.HasRole(role) {
				s.grants.Delete(grantPrefix(role) + before.Name)
			}
		}
	}
	if after != nil {
		for _, role := range after.Roles {
			if before == nil || !before.HasRole(role) {
				s.grants.Insert(grantPrefix(role) + after.Name)
			}
		}
	}
}

// usersWith returns the users that have a role, ordered by name.
func (s *State) usersWith(role string) (users []*User) {
	prefix := grantPrefix(role)
	for key := range s.grants.Ascend(prefix) {
		name, ok := strings.CutPrefix(key, prefix)
		if !ok {
			break
		}
		users = append(users, s.User(name))
	}
	return users
}
