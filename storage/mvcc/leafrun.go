package mvcc

// A range is deleted one leaf at a time. Key by key, every leaf of the live tree and of the dead tree would be copied many times.

// leafRun is consecutive entries of one leaf. It is valid until its tree changes.
type leafRun struct {
	leaf     *node
	from, to int
}

func (r leafRun) len() int { return r.to - r.from }

// isFollowedBy reports whether a key is the next one in the run's leaf.
func (r leafRun) isFollowedBy(key string) bool {
	return r.len() > 0 && r.to < r.leaf.names.len() && r.leaf.names.at(r.to) == key
}

// runOf returns the run that is just one key. It is empty if the tree does not have the key.
func (t *tree) runOf(key string) leafRun {
	n := t.root
	if n == nil {
		return leafRun{}
	}
	for !n.leaf() {
		n = n.children[n.child(key)]
	}
	if i, found := n.names.search(key); found {
		return leafRun{n, i, i + 1}
	}
	return leafRun{}
}

// firstRun returns the first keys of a span, as far as they are in one leaf.
func (t *tree) firstRun(s span) leafRun {
	c := t.seek(s.from)
	if !c.more() {
		return leafRun{}
	}
	p := c.path[len(c.path)-1]
	r := leafRun{p.n, p.at, p.at}
	for r.to < p.n.names.len() && !s.ends(p.n.names.at(r.to)) {
		r.to++
	}
	return r
}

// removeRun removes a run that is not empty.
func (t *tree) removeRun(r leafRun) {
	t.root = t.own(t.root)
	t.removeIn(t.root, r.leaf.names.at(r.from), r.len())
	if n := t.root; n.names.len() == 0 {
		t.root = nil
		if !n.leaf() {
			t.root = n.children[0]
		}
	}
}

// addRun adds the keys of a run of another tree, which t must not have, with the given histories.
func (t *tree) addRun(r leafRun, items []item) {
	first, last := r.leaf.names.at(r.from), r.leaf.names.at(r.to-1)
	if r.len() < minEntries || !t.betweenLeaves(first, last) {
		for i, it := range items {
			t.put(r.leaf.names.at(r.from+i), func(*item) item { return it })
		}
		return
	}
	leaf := &node{generation: t.generation, names: someNames(&r.leaf.names, r.from, r.to), items: withRoom(items)}
	leaf.recount()
	t.setRoot(t.addLeaf(t.root, leaf))
}

// betweenLeaves reports whether the keys from first to last all belong at the end of the same leaf.
func (t *tree) betweenLeaves(first, last string) bool {
	n := t.root
	if n == nil {
		return false
	}
	for !n.leaf() {
		i := n.child(first)
		if i != n.child(last) {
			return false
		}
		n = n.children[i]
	}
	return n.names.at(n.names.len()-1) < first
}

// addLeaf adds a leaf below n, where betweenLeaves has found its place. It returns the node to take n's place.
func (t *tree) addLeaf(n, leaf *node) (*node, parted) {
	first := leaf.names.at(0)
	if n.leaf() {
		return n, parted{name: above(n.names.at(n.names.len()-1), first), right: leaf}
	}
	n = t.own(n)
	i := n.child(first)
	child, below := t.addLeaf(n.children[i], leaf)
	n.children[i] = child
	n.count += leaf.count
	n.cover(leaf.shape, leaf.changed)
	if below.right == nil {
		return n, parted{}
	}
	return n, t.insertChild(n, i, below)
}
