package watch

// keyRange is a range as in a request: one key when end is empty, all keys from key on when end is one zero byte.
type keyRange struct{ key, end string }

const unbounded = "\x00"

// contains reports whether a range, given as in a request, has the key.
func contains[K ~string | ~[]byte](from, end string, key K) bool {
	if end == "" {
		return from == string(key)
	}
	return from <= string(key) && below(key, end)
}

// below reports whether a key sorts before the end of a range.
func below[K ~string | ~[]byte](key K, end string) bool { return end == unbounded || string(key) < end }

// intervals is an interval tree: a treap ordered by first key, in which every node knows the highest end in its subtree.
// Finding the k ranges that contain a key takes O((k+1) log n) steps. Ranges of one key do not belong here.
type intervals[T any] struct {
	root    *interval[T]
	inserts uint64
}

type interval[T any] struct {
	keyRange
	value       T
	left, right *interval[T]
	highestEnd  string
	priority    uint64 // unique, so it also orders ranges with the same first key
}

func (t *intervals[T]) insert(n *interval[T]) {
	t.inserts++
	n.left, n.right, n.priority = nil, nil, scramble(t.inserts)
	before, after := t.root.split(n)
	t.root = before.join(n.update()).join(after)
}

func (t *intervals[T]) remove(n *interval[T]) { t.root = t.root.without(n) }

// visit calls f for every range that contains the key, until f returns false. f must not change the tree.
func (t *intervals[T]) visit(key []byte, f func(T) bool) { t.root.visit(key, f) }

// scramble is the SplitMix64 finalizer, a bijection. It gives the treap priorities without a source of randomness.
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (n *interval[T]) visit(key []byte, f func(T) bool) bool {
	for ; n != nil && below(key, n.highestEnd); n = n.right {
		if !n.left.visit(key, f) {
			return false
		}
		if string(key) < n.key {
			break
		}
		if below(key, n.end) && !f(n.value) {
			return false
		}
	}
	return true
}

func (n *interval[T]) less(o *interval[T]) bool {
	return n.key < o.key || n.key == o.key && scramble(n.priority) < scramble(o.priority)
}

// update recomputes highestEnd from the children.
func (n *interval[T]) update() *interval[T] {
	n.highestEnd = n.end
	for _, c := range [...]*interval[T]{n.left, n.right} {
		if c != nil && n.highestEnd != unbounded && below(n.highestEnd, c.highestEnd) {
			n.highestEnd = c.highestEnd
		}
	}
	return n
}

// split divides a subtree into the nodes that sort before at and the others.
func (n *interval[T]) split(at *interval[T]) (before, after *interval[T]) {
	switch {
	case n == nil:
		return nil, nil
	case n.less(at):
		n.right, after = n.right.split(at)
		return n.update(), after
	}
	before, n.left = n.left.split(at)
	return before, n.update()
}

// join merges two subtrees. All nodes of n must sort before all nodes of after.
func (n *interval[T]) join(after *interval[T]) *interval[T] {
	switch {
	case n == nil:
		return after
	case after == nil:
		return n
	case n.priority > after.priority:
		n.right = n.right.join(after)
		return n.update()
	}
	after.left = n.join(after.left)
	return after.update()
}

// without returns the subtree without one of its nodes.
func (n *interval[T]) without(o *interval[T]) *interval[T] {
	switch {
	case n == o:
		return n.left.join(n.right)
	case n.less(o):
		n.right = n.right.without(o)
	default:
		n.left = n.left.without(o)
	}
	return n.update()
}
