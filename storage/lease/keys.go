package lease

import (
	"iter"
	"slices"

	"github.com/quorumkv/quorumkv/internal/ordered"
)

// maxListedKeys is the most keys that a lease keeps in a slice. Most leases have one key, and the smallest B-tree takes over 1 KiB.
const maxListedKeys = 32

// Keys is an immutable, ordered set of the keys attached to one lease. The zero value is empty.
type Keys struct {
	list  []string            // sorted; nil if there is a tree
	tree  ordered.Set[string] // nil until the list overflows
	bytes int64
}

// Len is the number of keys.
func (k Keys) Len() int {
	if k.tree == nil {
		return len(k.list)
	}
	return k.tree.Len()
}

// Bytes is the total length of the keys.
func (k Keys) Bytes() int64 { return k.bytes }

// At returns the key at position i in byte order, in logarithmic time. i must be less than Len.
func (k Keys) At(i int) string {
	if k.tree == nil {
		return k.list[i]
	}
	return k.tree.GetAt(i)
}

// All iterates over the keys in byte order.
func (k Keys) All() iter.Seq[string] {
	if k.tree == nil {
		return slices.Values(k.list)
	}
	return k.tree.All()
}

// clone returns a copy that may be modified. It takes constant time, and readers may be using k meanwhile.
func (k Keys) clone() Keys {
	k.list = slices.Clone(k.list)
	if k.tree != nil {
		k.tree = k.tree.CloneImmutable()
	}
	return k
}

// add inserts a key, and reports whether it was missing.
func (k *Keys) add(key string) (added bool) {
	if len(k.list) == maxListedKeys {
		k.tree = ordered.NewSet[string]()
		for _, listed := range k.list {
			k.tree.Insert(listed)
		}
		k.list = nil
	}
	if k.tree != nil {
		added = k.tree.Insert(key)
	} else if i, found := slices.BinarySearch(k.list, key); !found {
		k.list, added = slices.Insert(k.list, i, key), true
	}
	if added {
		k.bytes += int64(len(key))
	}
	return added
}

// remove deletes a key, and reports whether it was there.
func (k *Keys) remove(key string) (removed bool) {
	if k.tree != nil {
		removed = k.tree.Delete(key)
	} else if i, found := slices.BinarySearch(k.list, key); found {
		k.list, removed = slices.Delete(k.list, i, i+1), true
	}
	if removed {
		k.bytes -= int64(len(key))
	}
	if k.Len() == 0 {
		*k = Keys{}
	}
	return removed
}
