package mvcc

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
)

// How the keys of a [loading] are put in order.

// sortedKey is the number of a key with what is compared next.
type sortedKey struct {
	part uint64
	key  uint32
	last byte // see loading.names
}

// namesAtOnce is as many as a leaf has at most.
const namesAtOnce = maxEntries

// names returns the names of the first keys, as many as there is room for. Keys in order lie all over the memory. These short loops have
// the processor fetch them at the same time, where any work in between would have it wait for each.
func (l *loading) names(keys []sortedKey, room *[namesAtOnce][]byte) [][]byte {
	found := room[:min(len(keys), len(room))]
	for i := range found {
		found[i] = l.name(l.key(int(keys[i].key)))
	}
	for i, name := range found {
		if len(name) > 0 {
			keys[i].last = name[len(name)-1] // nobody needs it, but to read it fetches the name
		}
	}
	return found
}

// partBytes is how much of a key is compared at once. The last byte of a part says how many there were, so that a key comes before those that
// go on with zeros.
const partBytes = 7

// sort orders keys that are equal up to a position. together is nil if others are sorted at the same time.
func (l *loading) sort(keys []sortedKey, from int, together func(...func())) {
	if len(keys) < 2 {
		return
	}
	from = l.sameUpTo(keys, from)
	l.takeParts(keys, from)
	sortParts(keys)
	next := from + partBytes
	if together == nil {
		l.sortEqual(keys, next)
		return
	}
	// Each half has whole groups of equal parts. Where one group is more than that, it is halved in its turn.
	middle := keys[len(keys)/2].part
	start, _ := slices.BinarySearchFunc(keys, middle, func(k sortedKey, part uint64) int { return cmp.Compare(k.part, part) })
	end := start
	for end < len(keys) && keys[end].part == middle {
		end++
	}
	together(func() { l.sortEqual(keys[:start], next) }, func() { l.sortEqual(keys[end:], next) })
	l.sort(keys[start:end], next, together)
}

// sameUpTo returns the first position at which keys differ that are equal up to another.
func (l *loading) sameUpTo(keys []sortedKey, from int) int {
	var room [namesAtOnce][]byte
	same := l.name(l.key(int(keys[0].key)))[from:]
	for ; len(keys) > 0 && len(same) > 0; keys = keys[min(len(keys), len(room)):] {
		for _, name := range l.names(keys, &room) {
			same = same[:shared(same, name[from:])]
		}
	}
	return from + len(same)
}

// takeParts gives each key its part from a position on.
func (l *loading) takeParts(keys []sortedKey, from int) {
	var room [namesAtOnce][]byte
	for ; len(keys) > 0; keys = keys[min(len(keys), len(room)):] {
		for i, name := range l.names(keys, &room) {
			var part [8]byte
			part[partBytes] = byte(min(len(name)-from, partBytes+1))
			copy(part[:partBytes], name[from:])
			keys[i].part = binary.BigEndian.Uint64(part[:])
		}
	}
}

// fewParts are sorted faster by comparing them.
const fewParts = 48

// sortParts orders keys by their parts. It is a radix sort in place, which begins with the first byte in which they differ.
func sortParts(keys []sortedKey) {
	if len(keys) <= fewParts {
		slices.SortFunc(keys, func(a, b sortedKey) int { return cmp.Compare(a.part, b.part) })
		return
	}
	var differ uint64
	for i := range keys {
		differ |= keys[i].part ^ keys[0].part
	}
	if differ == 0 {
		return
	}
	shift := (bits.Len64(differ) - 1) / 8 * 8
	var next, end [256]int // of the keys with each value of that byte: where the next one goes, and where they end
	for i := range keys {
		end[byte(keys[i].part>>shift)]++
	}
	for b := 1; b < len(end); b++ {
		next[b] = end[b-1]
		end[b] += end[b-1]
	}
	start := 0
	for b := range end {
		for next[b] < end[b] {
			to := byte(keys[next[b]].part >> shift)
			keys[next[b]], keys[next[to]] = keys[next[to]], keys[next[b]]
			next[to]++
		}
		if end[b]-start > 1 {
			sortParts(keys[start:end[b]])
		}
		start = end[b]
	}
}

// sortEqual sorts each group of keys of which the last part compared is equal.
func (l *loading) sortEqual(keys []sortedKey, from int) {
	for start, i := 0, 1; i <= len(keys); i++ {
		if i == len(keys) || keys[i].part != keys[start].part {
			l.sort(keys[start:i], from, nil)
			start = i
		}
	}
}
