package apply

import (
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// LeaseAccess reports whether a user may read or, if write is set, write all keys of a lease. found is false when there is no such lease.
func (m *Machine) LeaseAccess(id int64, user string, write bool) (allowed, found bool) {
	keys, found := m.leases.Held(id)
	return allowsKeys(m.auth.get().State, user, write, keys), found
}

// LeaseAccess is [Machine.LeaseAccess] for the state of the view.
func (v *View) LeaseAccess(id int64, user string, write bool) (allowed, found bool) {
	keys, found := v.Leases.Held(id)
	return allowsKeys(v.Auth, user, write, keys), found
}

func allowsKeys(users *auth.State, user string, write bool, keys lease.Keys) bool {
	return users.Allows(user, forRoot) || coversKeys(keys, 0, keys.Len(), func(r auth.Range) bool {
		if write {
			return users.Allows(user, auth.Needs{Write: []auth.Range{r}})
		}
		return users.Allows(user, auth.Needs{Read: []auth.Range{r}})
	})
}

// coversKeys reports whether the keys at the positions [from, to) are all permitted. It checks the range from the first key to the last,
// and bisects only a range that is not permitted as a whole. The number of checks therefore grows with the number of permissions that
// the keys fall under, and only logarithmically with the number of keys.
func coversKeys(keys lease.Keys, from, to int, permitted func(auth.Range) bool) bool {
	switch to - from {
	case 0:
		return true
	case 1:
		return permitted(auth.Range{Key: []byte(keys.At(from))})
	}
	if permitted(auth.Range{Key: []byte(keys.At(from)), End: append([]byte(keys.At(to-1)), 0)}) {
		return true
	}
	middle := (from + to) / 2
	return coversKeys(keys, from, middle, permitted) && coversKeys(keys, middle, to, permitted)
}
