package auth

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/ordered"
	"go.etcd.io/etcd/api/v3/authpb"
)

// root is the user without whom auth cannot be on, and the role that may do everything.
const root = "root"

// State is all users and roles after one change. It never changes.
type State struct {
	// Enabled is set while auth is on.
	Enabled bool
	// Revision is the auth revision.
	Revision uint64
	// Disabled is the auth revision at which auth was last switched off, 0 if it never was.
	Disabled uint64

	users ordered.Map[string, *User]
	roles ordered.Map[string, *Role]
	// grants indexes the users by role; see grants.go.
	grants ordered.Set[string]
}

// New returns the state of a new cluster: nobody, and auth off.
//
//go:noinline
func New() *State {
	return &State{Revision: 1, users: ordered.NewMap[string, *User](), roles: ordered.NewMap[string, *Role](), grants: ordered.NewSet[string]()}
}

// IsNew reports whether there is nobody, and never was.
func (s *State) IsNew() bool { return s.Summary() == summaryOfNew }

var summaryOfNew = New().Summary()

// User returns a user, or nil if there is none of that name.
func (s *State) User(name string) *User {
	return s.users.Get(name)
}

// Role returns a role, or nil if there is none of that name.
func (s *State) Role(name string) *Role {
	return s.roles.Get(name)
}

// Users lists the names of all users, in order.
func (s *State) Users() []string {
	return slices.AppendSeq(make([]string, 0, s.users.Len()), s.users.Keys())
}

// Roles lists the names of all roles, in order.
func (s *State) Roles() []string {
	return slices.AppendSeq(make([]string, 0, s.roles.Len()), s.roles.Keys())
}

// User is who may log in. It must not be changed.
type User struct {
	Name string
	// Hash is the password's, made by bcrypt. Without one nobody can log in with a password.
	Hash []byte
	// NoPassword is set if the user never gets a password, and is known by a certificate.
	NoPassword bool
	// Roles are in order. All of them exist, but for root, which may be missing.
	Roles []string
	// Credentials is the auth revision at which the user was made or last got a new password.
	Credentials uint64

	// merged has the ranges of all Roles if there are more than rolesAtHand, and is nil otherwise. It is derived, and not stored.
	merged *mergedRoles
}

// HasRole reports whether a role was granted to the user.
func (u *User) HasRole(role string) bool {
	_, ok := slices.BinarySearch(u.Roles, role)
	return ok
}

// Role is a set of permissions.
type Role struct {
	Name string
	// permissions are in order of keys and ends, and each range is there once.
	permissions []permission
	// read and write are the ranges that the permissions allow, in order. Between two of them is a gap.
	read, write []span
}

type permission struct {
	key, end []byte
	kind     authpb.Permission_Type
}

func newRole(name string, permissions []permission) *Role {
	return &Role{
		Name:        name,
		permissions: permissions,
		read:        join(permissions, authpb.Permission_READ),
		write:       join(permissions, authpb.Permission_WRITE),
	}
}

// Permissions lists those of the role. As in etcd, root shows one for everything, whatever was granted to it.
func (r *Role) Permissions() []*authpb.Permission {
	if r.Name == root {
		return []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: noEnd}}
	}
	list := make([]*authpb.Permission, len(r.permissions))
	for i, p := range r.permissions {
		list[i] = &authpb.Permission{PermType: p.kind, Key: p.key, RangeEnd: p.end}
	}
	return list
}
