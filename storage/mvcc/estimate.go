package mvcc

const (
	// exactKeys is the number of keys up to which an estimate visits all of them.
	exactKeys = 1024
	// sampleKeys is the number of evenly spaced keys from which a larger range is extrapolated.
	sampleKeys = 128
)

// Cost is the work of a read, in the units that [View.Paced] reports.
type Cost struct {
	// Keys is the number of index entries visited.
	Keys int
	// Bytes is the size of the rows read or copied.
	Bytes int64
}

// Estimate predicts the cost of a range from the index, in microseconds. It is exact for up to 1,024 keys and extrapolated from a
// sample for more. A range that would fail costs nothing.
func (v *View) Estimate(key, end []byte, o RangeOptions) Cost {
	rev, err := v.resolve(o.Revision)
	if err != nil {
		return Cost{}
	}
	read := func(e entry) int {
		if w, ok := v.index.at(e.it, rev); ok && !o.CountOnly {
			return w.bytes()
		}
		return 0
	}
	if len(end) == 0 {
		c := Cost{Keys: 1}
		if e := v.index.get(alias(key)); e.it != nil {
			c.Bytes = int64(read(e))
		}
		return c
	}
	s := newSpan(key, end)
	live, dead := v.index.live.interval(s), interval{}
	if rev < v.shape {
		dead = v.index.dead.interval(s)
	}
	all := live.len() + dead.len()
	if o.Limit > 0 {
		live.to, dead.to = live.from+min(o.Limit, live.len()), dead.from+min(o.Limit, dead.len())
	}
	c := Cost{Keys: live.len()}
	if o.CountOnly {
		c.Keys = min(c.Keys, countAhead)
	} else {
		c.Bytes = live.sum(read) + dead.sum(read)
	}
	if rev < v.shape {
		c.Keys = all
	}
	return c
}

// interval is the keys of a tree at the positions from to to-1.
type interval struct {
	tree     *tree
	from, to int
}

// interval locates a span in logarithmic time.
func (t *tree) interval(s span) interval {
	from, to := t.rank(s.from), t.len()
	if !s.unbounded {
		to = max(from, t.rank(s.to))
	}
	return interval{t, from, to}
}

func (s interval) len() int { return s.to - s.from }

// sum adds up f over the keys, or extrapolates the sum if there are many.
func (s interval) sum(f func(entry) int) (sum int64) {
	n := s.len()
	switch {
	case n == 0:
		return 0
	case n <= exactKeys:
		for c := s.tree.seek(s.tree.nth(s.from).key); n > 0; n-- {
			sum += int64(f(c.entry()))
			c.next()
		}
		return sum
	}
	for i := range sampleKeys {
		sum += int64(f(s.tree.nth(s.from + (2*i+1)*n/(2*sampleKeys))))
	}
	return sum * int64(n) / sampleKeys
}

// nth returns the key of rank i.
func (t *tree) nth(i int) entry {
	n := t.root
	for !n.leaf() {
		at := 0
		for ; i >= n.children[at].count; at++ {
			i -= n.children[at].count
		}
		n = n.children[at]
	}
	return n.entry(i)
}
