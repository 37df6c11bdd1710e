package mvcc

// interval is the keys of a tree that have the ranks from to to-1. The tree must not change while the interval is in use.
type interval struct {
	root     *node
	from, to int
	// leaf is the leaf that was accessed last, and first the rank of its first key.
	leaf  *node
	first int
}

// interval locates a span in logarithmic time.
func (t *tree) interval(s span) interval {
	from, to := t.rank(s.from), t.len()
	if !s.unbounded {
		to = max(from, t.rank(s.to))
	}
	return interval{root: t.root, from: from, to: to}
}

func (v interval) len() int { return v.to - v.from }

// at returns the key of a rank: in constant time if it is in the same leaf as the previous key, else in logarithmic time.
func (v *interval) at(rank int) entry {
	if v.leaf == nil || rank < v.first || rank >= v.first+v.leaf.count {
		v.leaf, v.first = v.root, 0
		for !v.leaf.leaf() {
			children := v.leaf.children
			for ; rank >= v.first+children[0].count; children = children[1:] {
				v.first += children[0].count
			}
			v.leaf = children[0]
		}
	}
	return v.leaf.entry(rank - v.first)
}

// truncate keeps the first n keys, or the last n.
func (v *interval) truncate(n int, last bool) {
	switch {
	case n >= v.len():
	case last:
		v.from = v.to - n
	default:
		v.to = v.from + n
	}
}
