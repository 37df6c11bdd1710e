package lease

import (
	"iter"

	"github.com/tidwall/btree"
)

// View is an immutable snapshot of a [Set]. It shares its B-trees with the set (copy-on-write), and may be read from any goroutine.
// A nil View has no leases.
type View struct {
	leases        btree.Map[int64, *held]
	attached      int
	attachedBytes int64
}

// View returns a snapshot of the set, in constant time.
func (s *Set) View() *View {
	if s.view == nil {
		s.view = &View{leases: *s.leases.Copy(), attached: s.attached, attachedBytes: s.attachedBytes}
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
	h, ok := v.leases.Get(id)
	if !ok {
		return Keys{}, false
	}
	return h.keys, true
}

// Keys is an immutable, ordered set of the keys attached to one lease. The zero value is empty.
type Keys struct {
	tree  *btree.Set[string] // nil if there are no keys
	bytes int64
}

// Len is the number of keys.
func (k Keys) Len() int {
	if k.tree == nil {
		return 0
	}
	return k.tree.Len()
}

// Bytes is the total length of the keys.
func (k Keys) Bytes() int64 { return k.bytes }

// At returns the key at position i in byte order, in logarithmic time. i must be less than Len.
func (k Keys) At(i int) string {
	key, _ := k.tree.GetAt(i)
	return key
}

// All iterates over the keys in byte order.
func (k Keys) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		if k.tree != nil {
			k.tree.Scan(yield)
		}
	}
}

// clone returns a copy whose tree may be modified. It takes constant time and does not write to k's tree, which readers may be using.
func (k Keys) clone() Keys {
	if k.tree != nil {
		shared := *k.tree
		k.tree = shared.Copy()
	}
	return k
}
