package mvcc

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/quorumkv/quorumkv/internal/sys/hugepages"
)

// loading gathers the histories of all keys in a hash table while the rows of a file are read. At the end it sorts the keys, and makes trees
// of them. That takes half the time of trees that grow key by key, but more than twice their memory. So it stops when it is full, and the
// remaining rows go into the trees one by one.
type loading struct {
	seed  maphash.Seed
	table []uint64 // hash and number of a key, by hash; 0 where there is none
	keys  [][]loadedKey
	spare []loadedKey // memory for the next ones
	count int
	most  int // keys that are expected
	text  [][]byte
	bytes int64 // about what the keys take
	// common is how many first bytes all keys share.
	common int
}

type loadedKey struct {
	item
	block, start, size uint32 // where its text is
}

const (
	loadedKeys   = 4096    // in a block
	blocksAtOnce = 64      // are made when so many keys are expected: 16 MiB
	firstBytes   = 4 << 10 // of text in the first block, unless one key is longer; each further one has twice as many
	mostDoubled  = 12      // times
	firstTable   = 1 << 10
	// loadedKeyBytes is the memory for a key beside its text: a loadedKey, a sortedKey and its part of the table.
	loadedKeyBytes = 64 + 16 + 16
	// loadingShare is the divisor of the process's memory at which a loading is full.
	loadingShare = 8
)

// newLoading makes room for so many keys. There may be more.
func newLoading(keys int64) *loading {
	size := firstTable
	for !hasRoom(int(keys), size) {
		size *= 2
	}
	return &loading{seed: maphash.MakeSeed(), table: hugepages.Make[uint64](size), most: int(keys)}
}

// hasRoom reports whether a table of that size takes another key without long searches.
func hasRoom(keys, size int) bool { return keys < size/3*2 }

func (l *loading) key(i int) *loadedKey { return &l.keys[i/loadedKeys][i%loadedKeys] }

func (l *loading) name(k *loadedKey) []byte { return l.text[k.block][k.start:][:k.size:k.size] }

func (l *loading) hash(name []byte) uint32 { return uint32(maphash.Bytes(l.seed, name)) }

// lookUp returns a key, nil if it is not there, and its place in the table.
func (l *loading) lookUp(name []byte, hash uint32) (*loadedKey, int) {
	mask := len(l.table) - 1
	for at := int(hash) & mask; ; at = (at + 1) & mask {
		e := l.table[at]
		if e == 0 {
			return nil, at
		}
		if uint32(e>>32) != hash {
			continue
		}
		if k := l.key(int(uint32(e)) - 1); string(l.name(k)) == string(name) {
			return k, at
		}
	}
}

// fetch has the processor bring the places of keys into its cache, all at the same time: one after the other takes longer than all else.
func (l *loading) fetch(rows []readRow) {
	mask := len(l.table) - 1
	for i := range rows {
		rows[i].place = l.table[int(rows[i].hash)&mask]
	}
}

// findOrAdd returns a key, and whether it was there.
func (l *loading) findOrAdd(name []byte, hash uint32) (k *loadedKey, found bool) {
	if !hasRoom(l.count, len(l.table)) {
		l.grow()
	}
	k, at := l.lookUp(name, hash)
	if k != nil {
		return k, true
	}
	if l.count%loadedKeys == 0 {
		if len(l.spare) == 0 {
			blocks := min(max(1, (l.most-l.count)/loadedKeys), blocksAtOnce)
			l.spare = hugepages.Make[loadedKey](blocks * loadedKeys)
		}
		l.keys, l.spare = append(l.keys, l.spare[:loadedKeys]), l.spare[loadedKeys:]
	}
	last := len(l.text) - 1
	if last < 0 || len(l.text[last])+len(name) > cap(l.text[last]) {
		l.text = append(l.text, hugepages.Make[byte](max(firstBytes<<min(len(l.text), mostDoubled), len(name)))[:0])
		last++
	}
	k = l.key(l.count)
	*k = loadedKey{block: uint32(last), start: uint32(len(l.text[last])), size: uint32(len(name))}
	l.text[last] = append(l.text[last], name...)
	if l.count == 0 {
		l.common = len(name)
	}
	l.common = shared(l.name(l.key(0))[:l.common], name)
	l.count++
	l.bytes += loadedKeyBytes + int64(len(name))
	l.table[at] = uint64(hash)<<32 | uint64(uint32(l.count))
	return k, false
}

// shared is the length of the start that both have.
func shared(a, b []byte) int {
	if bytes.HasPrefix(b, a) { // mostly
		return len(a)
	}
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func (l *loading) grow() {
	was := l.table
	l.table = make([]uint64, 4*len(was))
	mask := len(l.table) - 1
	for _, e := range was {
		if e == 0 {
			continue
		}
		at := int(e>>32) & mask
		for l.table[at] != 0 {
			at = (at + 1) & mask
		}
		l.table[at] = e
	}
}

// index makes trees of the keys that have a pair, and of the others. It releases the memory of l, of which only hash works afterwards.
func (l *loading) index(together func(...func())) (live, dead tree) {
	l.table = nil
	defer func() { l.keys, l.spare, l.text = nil, nil, nil }()
	sorted := [2][]sortedKey{hugepages.Make[sortedKey](l.count)[:0], nil}
	for i := range l.count {
		which := 0
		if l.key(i).version == 0 {
			which = 1
		}
		sorted[which] = append(sorted[which], sortedKey{key: uint32(i)})
	}
	for _, keys := range sorted {
		l.sort(keys, l.common, together)
	}
	return l.tree(sorted[0], together), l.tree(sorted[1], together)
}

// loadedEntries leaves room in each node, so that the next keys do not split them all.
const loadedEntries = maxEntries - roomStep

// tree makes a tree of keys in order.
func (l *loading) tree(keys []sortedKey, together func(...func())) (t tree) {
	if len(keys) == 0 {
		return t
	}
	parts := evenly(len(keys), loadedEntries)
	level := make([]*node, len(parts))
	fill := func(from, to int) {
		for i := from; i < to; i++ {
			level[i] = l.leaf(keys[parts[i].from:parts[i].to])
		}
	}
	together(func() { fill(0, len(parts)/2) }, func() { fill(len(parts)/2, len(parts)) })
	parting := make([]string, len(level)-1) // what parts the nodes of the level
	for i := range parting {
		left := level[i]
		parting[i] = above(left.names.at(left.count-1), level[i+1].names.at(0))
	}
	for len(level) > 1 {
		var upper []*node
		var upperParting []string
		for _, part := range evenly(len(level), loadedEntries+1) {
			n := &node{children: slices.Clone(level[part.from:part.to])}
			for i, name := range parting[part.from : part.to-1] {
				insertName(n, i, name)
			}
			n.recount()
			if part.from > 0 {
				upperParting = append(upperParting, parting[part.from-1])
			}
			upper = append(upper, n)
		}
		level, parting = upper, upperParting
	}
	t.root = level[0]
	return t
}

func (l *loading) leaf(keys []sortedKey) *node {
	n := &node{count: len(keys)}
	var room [namesAtOnce][]byte
	texts, size := l.names(keys, &room), 0
	for _, text := range texts {
		size += len(text)
	}
	n.names = names{text: make([]byte, 0, textRoom(size)), ends: make([]uint32, 0, maxEntries)}
	n.items = make([]item, 0, roomFor(n.count))
	for i, s := range keys {
		n.names.text = append(n.names.text, texts[i]...)
		n.names.ends = append(n.names.ends, uint32(len(n.names.text)))
		n.items = append(n.items, l.key(int(s.key)).item)
	}
	n.recount()
	return n
}

type stretch struct{ from, to int }

// evenly cuts n things into stretches of nearly the same length, of which none is above most.
func evenly(n, most int) []stretch {
	all := make([]stretch, (n+most-1)/most)
	for i := range all {
		all[i] = stretch{n * i / len(all), n * (i + 1) / len(all)}
	}
	return all
}
