package lease

import (
	"iter"
	"slices"

	"github.com/tidwall/btree/v2"
)

// maxListedKeys is the most keys that a lease keeps in a slice. Most leases have one key, and the smallest B-tree takes over 1 KiB.
const maxListedKeys = 32

// Keys is an immutable, ordered set of the keys attached to one lease. The zero value is empty.
type Keys struct {
	set *keySet // nil if there are no keys
}

// Len is the number of keys.
func (k Keys) Len() int {
	if k.set == nil {
		return 0
	}
	return k.set.len()
}

// Bytes is the total length of the keys.
func (k Keys) Bytes() int64 {
	if k.set == nil {
		return 0
	}
	return k.set.bytes
}

// At returns the key at position i in byte order, in logarithmic time. i must be less than Len.
func (k Keys) At(i int) string {
	if k.set.tree == nil {
		return k.set.list[i]
	}
	return k.set.tree.GetAt(i)
}

// All iterates over the keys in byte order.
func (k Keys) All() iter.Seq[string] {
	switch {
	case k.set == nil:
		return func(func(string) bool) {}
	case k.set.tree == nil:
		return slices.Values(k.set.list)
	}
	return k.set.tree.All()
}

// keySet stores the keys of one lease.
type keySet struct {
	list  []string           // sorted; nil if there is a tree
	tree  *btree.Set[string] // nil until the list overflows
	bytes int64
}

// export returns the keys without copying them.
func (k *keySet) export() Keys {
	if k.len() == 0 {
		return Keys{}
	}
	return Keys{k}
}

func (k *keySet) len() int {
	if k.tree == nil {
		return len(k.list)
	}
	return k.tree.Len()
}

// clone returns a copy that may be modified. It takes constant time, and readers may be using k meanwhile.
func (k keySet) clone() keySet {
	k.list = slices.Clone(k.list)
	if k.tree != nil {
		shared := *k.tree // Clone writes to its receiver
		k.tree = shared.Clone()
	}
	return k
}

// add inserts a key, and reports whether it was missing.
func (k *keySet) add(key string) (added bool) {
	if len(k.list) == maxListedKeys {
		k.tree = btree.NewSet[string]()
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
func (k *keySet) remove(key string) (removed bool) {
	if k.tree != nil {
		removed = k.tree.Delete(key)
	} else if i, found := slices.BinarySearch(k.list, key); found {
		k.list, removed = slices.Delete(k.list, i, i+1), true
	}
	if removed {
		k.bytes -= int64(len(key))
	}
	if k.len() == 0 {
		*k = keySet{}
	}
	return removed
}
