package lease

import "slices"

// Holds reports whether a key is attached to a lease.
//
// Deprecated: Use [Set.Held], which returns the keys of a lease.
func (s *Set) Holds(id int64, key string) bool {
	keys, _ := s.Held(id)
	if keys.tree == nil {
		return slices.Contains(keys.list, key)
	}
	return keys.tree.Contains(key)
}
