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

// Estimate predicts the cost of a range from the index, in microseconds. It looks at every key of a range of up to 1,024 keys, and
// extrapolates from a sample for more. It assumes that a filter has to visit the whole range, and that a filter or a sort fills
// the limit with pairs of average size. A range that would fail costs nothing.
func (v *View) Estimate(key, end []byte, o RangeOptions) Cost {
	w, err := v.newWalk(key, end, o)
	if err != nil {
		return Cost{}
	}
	var (
		visited  = 1
		sampled  int
		scanned  int64 // bytes read to filter or sort
		returned int64 // bytes read for the result, before the limit
	)
	sample := func(e entry) {
		sampled++
		f, ok := v.index.refAt(e, w.revision)
		if !ok || o.CountOnly {
			return
		}
		if o.selects() && f.reads(o.selectsByValue()) {
			scanned += int64(f.bytes())
		}
		if f.reads(!o.KeysOnly) {
			returned += int64(f.bytes())
		}
	}
	if len(end) > 0 {
		visited = v.sample(w, sample)
	} else if e := v.index.get(alias(key)); e.it != nil {
		sample(e)
	}
	c := Cost{Keys: visited}
	if sampled > 0 {
		results := visited
		if o.Limit > 0 && o.selects() {
			results = min(visited, o.Limit)
		}
		c.Bytes = (scanned*int64(visited) + returned*int64(results)) / int64(sampled)
	}
	if len(end) > 0 && w.limit > 0 {
		c.Keys += v.countCost(newSpan(key, end), w.revision)
	}
	return c
}

// sample calls f for the index entries that a walk visits, or for evenly spaced ones if there are many. It returns their total number.
func (r *reader) sample(w walk, f func(entry)) int {
	s := newSpan(w.key, w.end)
	live, dead := r.index.live.interval(s), interval{}
	if w.revision < r.shape {
		dead = r.index.dead.interval(s)
	}
	if all := live.len() + dead.len(); w.limit > 0 && w.limit < all {
		// Each tree contributes to a page in proportion to its size.
		fromLive := w.limit * live.len() / all
		live.truncate(fromLive, w.descend)
		dead.truncate(w.limit-fromLive, w.descend)
	}
	total := live.len() + dead.len()
	samples := total
	if total > exactKeys {
		samples = sampleKeys
	}
	for i := range samples {
		if at := (2*i + 1) * total / (2 * samples); at < live.len() {
			f(live.at(live.from + at))
		} else {
			f(dead.at(dead.from + at - live.len()))
		}
	}
	return total
}
