package mvcc

import (
	"slices"
	"strings"
)

const (
	// maxEntries keeps nodes small: nearly every new key has its leaf copied.
	maxEntries = 32
	// minEntries is below half of that, so that keys which come and go do not split and join the same nodes for ever.
	minEntries = maxEntries / 4
	// roomStep and textStep are by how many entries, and bytes of their keys, a node grows. Little is wasted: millions of keys are held.
	roomStep = 4
	textStep = 128
)

// tree is a B-tree of keys and their histories, all of which are in its leaves. Its nodes know how many keys are below them, so that
// positions are found as fast as keys. It belongs to one goroutine, its copies to everybody. The zero value is empty.
//
// Keys and histories have no pointers and lie side by side in the memory of their leaf. So the garbage collector does not look at each of
// millions of keys, again and again, but at their leaves.
type tree struct {
	root *node
	// generation counts the copies taken. Only nodes made since the last one may be changed; others are copied first.
	generation uint64
}

// entry is a key with its history, in the memory of the tree: in a copy it stays as it is, else until the next change.
type entry struct {
	key string
	it  *item
}

// node is a leaf, or has one child more than names. Only a root may be without names, and never for long.
type node struct {
	generation uint64
	count      int // keys in it and below
	// shape is at least the newest revision at which a key in or below the node was created or deleted.
	shape int64
	// changed is the same bound for changes of any kind.
	changed int64
	// names are the keys of a leaf. Else they part the children: a name is above all keys of the child before it, and not above any of those
	// of the child behind it.
	names      names
	borrowed   bool  // the memory of the names belongs to an older node
	shared     bool  // so does that of the items
	next       uint8 // the position behind the key that was added last
	items      []item
	amendments []amendment // of shared items, the newest last
	children   []*node
}

func (n *node) leaf() bool { return n.children == nil }

// child returns which child has a key, if any has.
func (n *node) child(key string) int {
	i, found := n.names.search(key)
	if found {
		i++
	}
	return i
}

func (n *node) entry(i int) entry { return entry{n.names.at(i), n.item(i)} }

// cover raises the node's revision bounds to include a key or a child.
func (n *node) cover(shape, changed int64) {
	n.shape, n.changed = max(n.shape, shape), max(n.changed, changed)
}

func (n *node) recount() {
	n.count, n.shape, n.changed = len(n.items), 0, 0
	for i := range n.items {
		it := n.item(i)
		n.cover(it.shape(), it.newest.main)
	}
	for _, c := range n.children {
		n.count += c.count
		n.cover(c.shape, c.changed)
	}
}

// copy returns a tree that stays as it is while t goes on changing.
func (t *tree) copy() tree {
	t.generation++
	return *t
}

func (t *tree) len() int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// get returns a key's entry, whose history is nil if there is none.
func (t *tree) get(key string) entry {
	if r := t.runOf(key); r.len() > 0 {
		return r.leaf.entry(r.from)
	}
	return entry{}
}

// rank is the number of keys below key.
func (t *tree) rank(key string) int {
	n, rank := t.root, 0
	if n == nil {
		return 0
	}
	for !n.leaf() {
		i := n.child(key)
		for _, c := range n.children[:i] {
			rank += c.count
		}
		n = n.children[i]
	}
	i, _ := n.names.search(key)
	return rank + i
}

// put gives a key the history that next returns, which is told the one there is, nil if the key is new.
func (t *tree) put(key string, next func(was *item) item) {
	if t.root == nil {
		t.root = &node{generation: t.generation}
	}
	t.setRoot(t.putIn(t.root, key, next))
}

// setRoot makes n the root, or a new node above n and the part that was split off it.
func (t *tree) setRoot(n *node, p parted) {
	t.root = n
	if p.right != nil {
		t.root = &node{generation: t.generation, children: []*node{n, p.right}}
		insertName(t.root, 0, p.name)
		t.root.recount()
	}
}

// parted is what a node lost when it was split: its right neighbour, and the name that goes between the two. The zero value
// says that it was not.
type parted struct {
	name  string
	right *node
}

// putIn is put below n. It returns the node to take n's place.
func (t *tree) putIn(n *node, key string, next func(was *item) item) (*node, parted) {
	n = t.own(n)
	if n.leaf() {
		i, found := n.names.search(key)
		if !found {
			return n, t.insert(n, i, key, next(nil))
		}
		it := next(n.item(i))
		n.amend(i, it)
		n.cover(it.shape(), it.newest.main)
		return n, parted{}
	}
	i := n.child(key)
	was := n.children[i].count
	child, below := t.putIn(n.children[i], key, next)
	n.children[i] = child
	n.count += child.count - was
	n.cover(child.shape, child.changed)
	if below.right == nil {
		return n, parted{}
	}
	n.count += below.right.count
	n.cover(below.right.shape, below.right.changed)
	return n, t.insertChild(n, i, below)
}

// insert adds a key to a leaf that may be changed.
func (t *tree) insert(n *node, i int, key string, it item) (p parted) {
	n.unshare(roomFor(len(n.items)))
	to := n
	if n.names.len() == maxEntries {
		at := maxEntries / 2
		if i == maxEntries || i > at && i == int(n.next) {
			at = i // keys that come in order leave full leaves behind, also where those of another prefix follow
		}
		p = t.split(n, at)
		if i > at || at == maxEntries {
			to, i = p.right, i-at
		}
	}
	insertName(to, i, key)
	if len(to.items) == cap(to.items) {
		to.items = withRoom(to.items)
	}
	to.items = slices.Insert(to.items, i, it)
	to.count++
	to.cover(it.shape(), it.newest.main)
	to.next = uint8(i + 1)
	if p.right != nil {
		p.name = above(n.names.at(n.names.len()-1), p.right.names.at(0))
	}
	return p
}

// insertChild adds what child i lost to a node that may be changed.
func (t *tree) insertChild(n *node, i int, below parted) (p parted) {
	to := n
	if n.names.len() == maxEntries {
		at := maxEntries / 2
		if i == maxEntries {
			at = maxEntries - 1
		}
		p = t.split(n, at)
		if i > at {
			to, i = p.right, i-at-1
		}
	}
	insertName(to, i, below.name)
	to.children = slices.Insert(to.children, i+1, below.right)
	if p.right != nil {
		n.recount()
		p.right.recount()
	}
	return p
}

// split leaves to n what is before a position, and moves what follows to a new node. The name of a leaf's part is not known yet.
func (t *tree) split(n *node, at int) parted {
	p := parted{right: &node{generation: t.generation}}
	most := n.names.len()
	if n.leaf() {
		p.right.names = someNames(&n.names, at, most)
		p.right.items = withRoom(n.items[at:])
		n.items = withRoom(n.items[:at])
	} else {
		p.name = strings.Clone(n.names.at(at))
		p.right.names = someNames(&n.names, at+1, most)
		p.right.children = slices.Clone(n.children[at+1:])
		n.children = slices.Clone(n.children[:at+1])
	}
	n.names, n.borrowed = someNames(&n.names, 0, at), false
	n.recount()
	p.right.recount()
	return p
}

// insertName adds a name to a node that may be changed.
func insertName(n *node, i int, name string) {
	if size := len(n.names.text) + len(name); n.borrowed || size > cap(n.names.text) || n.names.len() == cap(n.names.ends) {
		n.names, n.borrowed = n.names.part(0, n.names.len(), textRoom(size), maxEntries), false
	}
	n.names.insert(i, name)
}

// removeNames removes count names, from a position on, from a node that may be changed.
func removeNames(n *node, i, count int) {
	if n.borrowed {
		n.names, n.borrowed = someNames(&n.names, 0, n.names.len()), false
	}
	n.names.remove(i, count)
}

// someNames copies names from one position up to another.
func someNames(s *names, from, to int) names {
	size := 0
	if to > from {
		size = int(s.ends[to-1])
		if from > 0 {
			size -= int(s.ends[from-1])
		}
	}
	return s.part(from, to, textRoom(size), max(maxEntries, to-from))
}

// remove removes a key. It reports whether it was there.
func (t *tree) remove(key string) bool {
	r := t.runOf(key)
	if r.len() > 0 {
		t.removeRun(r)
	}
	return r.len() > 0
}

// removeIn removes a key that is in n or below it, and the count-1 keys that follow it in its leaf; n may be changed.
func (t *tree) removeIn(n *node, key string, count int) {
	n.count -= count
	if n.leaf() {
		if n.count == 0 {
			*n = node{generation: n.generation}
			return
		}
		i, _ := n.names.search(key)
		removeNames(n, i, count)
		n.unshare(0)
		n.items = slices.Delete(n.items, i, i+count)
		return
	}
	i := n.child(key)
	n.children[i] = t.own(n.children[i])
	t.removeIn(n.children[i], key, count)
	switch {
	case n.children[i].count == 0:
		removeNames(n, max(i-1, 0), 1)
		n.children = slices.Delete(n.children, i, i+1)
	case n.children[i].names.len() < minEntries:
		t.refill(n, max(i, 1))
	}
}

// refill joins child i, or the one before it, which has become small, with the other, or shares their entries evenly.
func (t *tree) refill(n *node, i int) {
	left, right := t.own(n.children[i-1]), t.own(n.children[i])
	left.unshare(0)
	right.unshare(0)
	n.children[i-1] = left
	size := len(left.names.text) + len(n.names.at(i-1)) + len(right.names.text)
	all := left.names.part(0, left.names.len(), size, left.names.len()+1+right.names.len())
	if !left.leaf() {
		all.insert(all.len(), n.names.at(i-1))
	}
	for j := range right.names.len() {
		all.insert(all.len(), right.names.at(j))
	}
	left.names, left.borrowed = all, false
	left.items = append(left.items, right.items...)
	left.children = append(left.children, right.children...)
	removeNames(n, i-1, 1)
	if all.len() <= maxEntries {
		left.recount()
		fit(left)
		n.children = slices.Delete(n.children, i, i+1)
		return
	}
	p := t.split(left, all.len()/2)
	if left.leaf() {
		p.name = above(left.names.at(left.names.len()-1), p.right.names.at(0))
	}
	insertName(n, i-1, p.name)
	n.children[i] = p.right
}

// own returns n if it may be changed, else a copy.
func (t *tree) own(n *node) *node {
	if n.generation == t.generation {
		return n
	}
	c := *n
	c.generation, c.borrowed, c.shared, c.children = t.generation, true, n.leaf(), slices.Clone(n.children)
	return &c
}

// fit gives back what a node does not need.
func fit(n *node) {
	if n.leaf() && cap(n.items) > roomFor(len(n.items)) {
		n.items = withRoom(n.items)
	}
	if cap(n.names.text) > textRoom(len(n.names.text)) || cap(n.names.ends) > maxEntries {
		n.names, n.borrowed = someNames(&n.names, 0, n.names.len()), false
	}
}

// withRoom copies histories to a place with room for a few more, while more may be in a leaf.
func withRoom(items []item) []item {
	return append(make([]item, 0, max(roomFor(len(items)), len(items))), items...)
}

func roomFor(entries int) int { return min((entries/roomStep+1)*roomStep, maxEntries) }

// textRoom is how much memory names of that size get.
func textRoom(size int) int { return (size/textStep + 1) * textStep }

// cursor is a position among the keys of a tree that does not change.
type cursor struct {
	path []place // from the root to the leaf with the next key; empty behind the last one
}

// place is an entry of a leaf, or a child.
type place struct {
	n  *node
	at int
}

// seek returns a cursor at the first key that is not below from.
func (t *tree) seek(from string) cursor {
	c := cursor{path: make([]place, 0, 8)}
	for n := t.root; n != nil; {
		if n.leaf() {
			i, _ := n.names.search(from)
			c.path = append(c.path, place{n, i})
			break
		}
		i := n.child(from)
		c.path = append(c.path, place{n, i})
		n = n.children[i]
	}
	c.settle()
	return c
}

// settle goes on to the next leaf if nothing is left of this one.
func (c *cursor) settle() {
	for c.more() {
		p := &c.path[len(c.path)-1]
		switch {
		case p.n.leaf() && p.at < len(p.n.items):
			return
		case !p.n.leaf() && p.at < len(p.n.children):
			c.path = append(c.path, place{n: p.n.children[p.at]})
			continue
		}
		c.path = c.path[:len(c.path)-1]
		if c.more() {
			c.path[len(c.path)-1].at++
		}
	}
}

// more reports whether the cursor is at a key.
func (c *cursor) more() bool { return len(c.path) > 0 }

// entry returns the key that the cursor is at, and its history.
func (c *cursor) entry() entry {
	p := c.path[len(c.path)-1]
	return p.n.entry(p.at)
}

// next goes to the next key.
func (c *cursor) next() {
	c.path[len(c.path)-1].at++
	c.settle()
}
