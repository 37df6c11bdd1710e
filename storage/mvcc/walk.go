package mvcc

import "errors"

// countAhead is how many keys are counted one by one before counting by position, which has a fixed price.
const countAhead = 128

// errStop ends a walk early without failing it.
var errStop = errors.New("stop the walk")

// ref locates the pair that a key has at some revision. It points into the index.
type ref struct {
	row
	key string
	// newest is the key's index entry if row is its newest row, else nil. The index has the version, create revision and lease of
	// that row only.
	newest *item
}

// refAt returns the pair that an entry has at a revision, if it has one.
func (x *index) refAt(e entry, rev int64) (ref, bool) {
	if w := e.it.newest; w.main <= rev {
		return ref{row: w, key: e.key, newest: e.it}, !w.tombstone()
	}
	w, ok := x.at(e.it, rev)
	return ref{row: w, key: e.key}, ok
}

// walk is a traversal of the index. It reads no rows.
type walk struct {
	key, end []byte // as in Reader.Range
	revision int64
	limit    int // 0 or less: none
	descend  bool
}

// newWalk returns the traversal that finds the candidates for the result of a range.
func (r *reader) newWalk(key, end []byte, o RangeOptions) (walk, error) {
	w := walk{key: key, end: end, revision: o.Revision, limit: o.Limit, descend: o.Descend && o.SortBy == ByKey}
	switch {
	case o.Revision > r.revision:
		return walk{}, ErrFutureRevision
	case o.Revision <= 0:
		w.revision = r.revision
	case o.Revision < r.compact:
		return walk{}, ErrCompacted
	}
	if o.CountOnly {
		w.limit = countAhead
	} else if o.selects() {
		w.limit = o.ScanLimit
	}
	return w, nil
}

// visit calls f for the pairs of a walk, until f returns an error. It returns the number of pairs in the range, or -1 if the limit
// or errStop ended the walk before the end of the range.
func (r *reader) visit(w walk, f func(ref) error) (count int, err error) {
	step := func(e entry) bool {
		if err = r.pacer.did(1, 0); err != nil {
			return false
		}
		found, ok := r.index.refAt(e, w.revision)
		switch {
		case !ok:
		case w.limit > 0 && count == w.limit:
			err = errStop
		default:
			count++
			err = f(found)
		}
		return err == nil
	}
	s, past := newSpan(w.key, w.end), w.revision < r.shape
	switch {
	case len(w.end) == 0:
		if e := r.index.get(alias(w.key)); e.it != nil {
			step(e)
		}
	case w.descend:
		r.index.descend(s, past, step)
	case past:
		r.index.ascend(s, step)
	default:
		r.index.ascendLive(s, step)
	}
	if errors.Is(err, errStop) {
		return -1, nil
	}
	return count, err
}

// visitAndCount is visit, but always returns the number of pairs in the range.
func (r *reader) visitAndCount(w walk, f func(ref) error) (int, error) {
	count, err := r.visit(w, f)
	switch {
	case count >= 0:
		return count, err
	case len(w.end) == 0:
		return 1, nil
	}
	return r.count(newSpan(w.key, w.end), w.revision)
}

// descend calls f for the keys of a span in descending order, until f returns false. Deleted keys are included if dead is set.
func (x *index) descend(s span, dead bool, f func(entry) bool) {
	a, b := x.live.interval(s), interval{}
	if dead {
		b = x.dead.interval(s)
	}
	for a.len() > 0 || b.len() > 0 {
		next := &a
		if a.len() == 0 || b.len() > 0 && b.at(b.to-1).key > a.at(a.to-1).key {
			next = &b
		}
		next.to--
		if !f(next.at(next.to)) {
			return
		}
	}
}
