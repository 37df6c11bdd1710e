package mvcc

import (
	"math"
	"slices"
)

// Starting a search takes time for every changed key, although the caller may want only one batch of changes. With many changed keys,
// a sequential read is cheaper unless it mostly finds other keys. This is the ski rental problem: the read continues until it has wasted
// about what a search would cost, and each search that fails doubles the limit of the next.
const (
	firstSearchKeys = 2 << 10
	maxSearchKeys   = 128 << 10 // bounds the memory of a search, and its time without a pause
	searchKeyBytes  = 32        // the cost of a changed key, in terms of bytes read sequentially
)

// search yields the positions of the changes to some ranges in order, by a k-way merge of the histories of the changed keys.
type search struct {
	index  *index
	ranges []RangeSince
	keys   []changedKey // a min-heap by next
	limit  int          // of keys
	wasted int          // by the sequential read, in bytes
}

type changedKey struct {
	it   *item
	next Revision
}

func oldestFirst(a, b *changedKey) int { return b.next.Compare(a.next) }

// worthRetrying accounts for a change that was read sequentially, and reports whether to call start.
func (s *search) worthRetrying(e *Event) bool {
	cost := revisionBytes + len(e.KV.Key) + len(e.KV.Value)
	if s.limit <= maxSearchKeys && slices.ContainsFunc(s.ranges, func(r RangeSince) bool { return r.selects(e) }) {
		cost = -cost
	}
	s.wasted = max(0, s.wasted+cost+len(s.ranges)) // comparing the ranges is waste too
	return s.limit <= maxSearchKeys && s.wasted >= s.limit*searchKeyBytes
}

// start begins the search at a position above the compact revision. It fails if more keys than the limit have changed since.
func (s *search) start(from Revision) (ok bool) {
	s.keys = s.keys[:0]
	for _, r := range s.ranges {
		if !s.addRange(r, from) {
			s.limit *= 2
			return false
		}
	}
	for i, k := range slices.Backward(s.keys) {
		s.keys[i].next = s.index.nextChange(k.it, k.next)
		siftDown(s.keys, i, oldestFirst)
	}
	return true
}

// addRange adds the changed keys of a range, and reports whether the search is still within its limit.
func (s *search) addRange(r RangeSince, from Revision) (ok bool) {
	if r.Since > from.Main {
		from = Revision{Main: r.Since}
	}
	before := Revision{Main: from.Main, Sub: from.Sub - 1}
	add := func(run leafRun) bool {
		for i := run.from; i < run.to; i++ {
			if it := run.leaf.item(i); it.newest.after(before) {
				s.keys = append(s.keys, changedKey{it, before})
			}
		}
		return len(s.keys) <= s.limit
	}
	if r.End == "" {
		return add(s.index.live.runOf(r.Key)) && add(s.index.dead.runOf(r.Key))
	}
	return s.index.live.root.eachChanged(r.span(), from.Main, add) && s.index.dead.root.eachChanged(r.span(), from.Main, add)
}

// eachChanged calls f with a span's part of each leaf that may have changed in or after a revision, and reports whether f always returned
// true. It descends by binary search, so a narrow span visits one node per level.
func (n *node) eachChanged(s span, since int64, f func(leafRun) bool) bool {
	if n == nil || n.changed < since {
		return true
	}
	to := n.names.len()
	if !s.unbounded {
		to, _ = n.names.search(s.to)
	}
	if n.leaf() {
		from, _ := n.names.search(s.from)
		return f(leafRun{n, from, max(from, to)})
	}
	for i := n.child(s.from); i <= to; i++ {
		if !n.children[i].eachChanged(s, since, f) {
			return false
		}
	}
	return true
}

// peek returns the next change, or a position above every revision after the last change.
func (s *search) peek() Revision {
	if len(s.keys) == 0 {
		return Revision{Main: math.MaxInt64}
	}
	return s.keys[0].next
}

// pop removes the next change. If overlapping ranges have added its key several times, only one copy stays.
func (s *search) pop() Revision {
	r := s.peek()
	for duplicate := false; s.peek() == r; duplicate = true {
		if k, last := &s.keys[0], len(s.keys)-1; duplicate || k.it.newest.revision() == r {
			*k, s.keys = s.keys[last], s.keys[:last]
		} else {
			k.next = s.index.nextChange(k.it, r)
		}
		siftDown(s.keys, 0, oldestFirst)
	}
	return r
}
