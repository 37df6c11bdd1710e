package lease

import "github.com/quorumkv/quorumkv/internal/ordered"

// View is an immutable snapshot of a [Set]. It shares its B-trees with the set (copy-on-write), and may be read from any goroutine.
// A nil View has no leases.
type View struct {
	leases        ordered.Map[int64, *held]
	attached      int
	attachedBytes int64
}

// View returns a snapshot of the set, in constant time.
func (s *Set) View() *View {
	if s.view == nil {
		s.view = &View{leases: s.leases.Clone(), attached: s.attached, attachedBytes: s.attachedBytes}
		s.generation++
	}
	return s.view
}

// Len is the number of leases.
func (v *View) Len() int {
	if v == nil {
		return 0
	}
	return v.leases.Len()
}

// Attached returns the number and the total length of the keys of all leases.
func (v *View) Attached() (keys int, keyBytes int64) {
	if v == nil {
		return 0, 0
	}
	return v.attached, v.attachedBytes
}

// Held returns the keys of a lease. ok is false when there is no such lease.
func (v *View) Held(id int64) (keys Keys, ok bool) {
	if v == nil {
		return Keys{}, false
	}
	h, ok := v.leases.Lookup(id)
	if !ok {
		return Keys{}, false
	}
	return h.keys, true
}
