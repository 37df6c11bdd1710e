package mvcc

import (
	"bytes"
	"slices"
)

// KeyRange is a range of keys as in [Reader]. End is not empty.
type KeyRange struct{ Key, End []byte }

// CountKeys returns how many live keys are in at least one of the ranges, and the total length of these keys. It visits only the
// leaves of the index, each about once however the ranges overlap. It sorts ranges.
func (v *View) CountKeys(ranges []KeyRange) (keys int, keyBytes int64) {
	v.eachInterval(ranges, func(from, to int) {
		keys += to - from
		keyBytes += v.index.live.root.keyBytes(from, to)
	})
	return keys, keyBytes
}

// KeyLengths calls f with the length of each key that CountKeys counts, in key order. It sorts ranges.
func (v *View) KeyLengths(ranges []KeyRange, f func(length int)) {
	v.eachInterval(ranges, func(from, to int) { v.index.live.root.keyLengths(from, to, f) })
}

// eachInterval calls f with the ranks of the live keys in the ranges, as disjoint intervals that are not empty.
func (v *View) eachInterval(ranges []KeyRange, f func(from, to int)) {
	slices.SortFunc(ranges, func(a, b KeyRange) int { return bytes.Compare(a.Key, b.Key) })
	counted := 0 // the keys of lower rank
	for _, r := range ranges {
		s := newSpan(r.Key, r.End)
		in := v.index.live.interval(s)
		if in.from = max(in.from, counted); in.len() > 0 {
			f(in.from, in.to)
			counted = in.to
		}
	}
}

// keyLengths is like keyBytes for each single key.
func (n *node) keyLengths(from, to int, f func(length int)) {
	if n.leaf() {
		for i := max(from, 0); i < min(to, n.count); i++ {
			f(int(n.keyBytes(i, i+1)))
		}
		return
	}
	for _, c := range n.children {
		if from < c.count && to > 0 {
			c.keyLengths(from, to, f)
		}
		from, to = from-c.count, to-c.count
	}
}

// keyBytes is the total length of the keys of rank from to to-1 below n. The interval must overlap n.
func (n *node) keyBytes(from, to int) (sum int64) {
	if n.leaf() {
		sum = int64(n.names.ends[min(to, n.count)-1])
		if from > 0 {
			sum -= int64(n.names.ends[from-1])
		}
		return sum
	}
	for _, c := range n.children {
		if from < c.count && to > 0 {
			sum += c.keyBytes(from, to)
		}
		from, to = from-c.count, to-c.count
	}
	return sum
}
