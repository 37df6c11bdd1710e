// Package ordered has sorted maps and sets with copy-on-write clones, for the fields of types that many packages import.
//
// They are the B-trees of tidwall/btree behind interfaces. If a field has the B-tree's own generic type, every package that can reach the
// field compiles all of the tree's methods again, which takes seconds for each package. For the same reason, an exported function that
// calls a constructor of this package must not be inlined into other packages.
package ordered

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree/v2"
)

// Map is a map whose iterators yield ascending keys.
type Map[K cmp.Ordered, V any] interface {
	Len() int
	Contains(key K) bool
	Get(key K) V
	Lookup(key K) (value V, found bool)
	Set(key K, value V) (before V, replaced bool)
	Delete(key K) (before V, deleted bool)
	Keys() iter.Seq[K]
	Values() iter.Seq[V]
	Ascend(from K) iter.Seq2[K, V]
	// Clone takes constant time, and counts as a write to the original. Both maps may be modified afterwards.
	Clone() Map[K, V]
	// CloneImmutable is Clone for an original that is never modified again, and that other goroutines may be reading.
	CloneImmutable() Map[K, V]
}

// NewMap returns an empty map.
//
//go:noinline
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return &treeMap[K, V]{} }

type treeMap[K cmp.Ordered, V any] struct{ btree.Map[K, V] }

func (m *treeMap[K, V]) Clone() Map[K, V] { return &treeMap[K, V]{*m.Map.Clone()} }

func (m *treeMap[K, V]) CloneImmutable() Map[K, V] {
	shared := *m
	return shared.Clone()
}

// Set is a set whose iterators yield ascending keys.
type Set[K cmp.Ordered] interface {
	Len() int
	Contains(key K) bool
	// GetAt returns the key at a position, in logarithmic time.
	GetAt(position int) K
	Insert(key K) (added bool)
	Delete(key K) (deleted bool)
	Clear()
	All() iter.Seq[K]
	Ascend(from K) iter.Seq[K]
	// CloneImmutable is like [Map.CloneImmutable].
	CloneImmutable() Set[K]
}

// NewSet returns an empty set.
//
//go:noinline
func NewSet[K cmp.Ordered]() Set[K] { return &treeSet[K]{} }

type treeSet[K cmp.Ordered] struct{ btree.Set[K] }

func (s *treeSet[K]) CloneImmutable() Set[K] {
	shared := s.Set
	return &treeSet[K]{*shared.Clone()}
}
