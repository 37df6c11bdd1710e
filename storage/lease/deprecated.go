package lease

import "slices"

// Holds reports whether a key is attached to a lease.
//
// Deprecated: Use [Set.Held], which returns the keys of a lease.
func (s *Set) Holds(id int64, key string) bool {
	keys, _ := s.Held(id)
	switch {
	case keys.set == nil:
		return false
	case keys.set.tree == nil:
		return slices.Contains(keys.set.list, key)
	}
	return keys.set.tree.Contains(key)
}
