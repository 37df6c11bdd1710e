package mvcc

import (
	"math"

	"github.com/quorumkv/quorumkv/internal/invariant"
)

const (
	maxSub       = math.MaxUint32
	tombstoneBit = 1 << 31
	maxRowBytes  = tombstoneBit - 1
)

// row is what the index knows of one stored revision of a key, in 16 bytes: millions of them are held.
type row struct {
	main int64
	sub  uint32
	size uint32 // of the row's key and stored value; the top bit marks a tombstone
}

func newRow(r Revision, size int, tombstone bool) row {
	if r.Sub > maxSub || size > maxRowBytes { // asked here: what is handed to Check is allocated, once per change
		invariant.Check(false, "row %v of %d bytes does not fit the index", r, size)
	}
	w := row{main: r.Main, sub: uint32(r.Sub), size: uint32(size)}
	if tombstone {
		w.size |= tombstoneBit
	}
	return w
}

func (w row) revision() Revision { return Revision{Main: w.main, Sub: int64(w.sub)} }
func (w row) tombstone() bool    { return w.size&tombstoneBit != 0 }
func (w row) bytes() int         { return int(w.size &^ tombstoneBit) }

func (w row) after(r Revision) bool {
	return w.main > r.Main || w.main == r.Main && int64(w.sub) > r.Sub
}

// follows reports whether w is probably the next row after prev in bbolt.
func (w row) follows(prev row) bool {
	return w.main == prev.main && w.sub == prev.sub+1 || w.main == prev.main+1 && w.sub == 0
}

// item is the history of one key, in 48 bytes without pointers: millions are held.
type item struct {
	newest row
	// older is the number of the pair before the newest row in the list of past ones; 0 if there was none.
	older int64
	// created and version belong to the newest pair; both are 0 when the key is deleted.
	created, version int64
	// lease is that of the newest pair; 0 when it has none or the key is deleted.
	lease int64
}

// index finds the rows of a key. Keys that have a pair now are held apart from keys that are only history, so that
// reads of the newest state pass no deleted keys and can count by position. The two never hold the same key.
type index struct {
	live, dead tree
	past       past
}

// copy returns an index that stays as it is while x goes on changing. Only the owner of x may call it.
func (x *index) copy() index { return index{live: x.live.copy(), dead: x.dead.copy(), past: x.past} }

// get returns the entry of a key, whose history is nil if there is none.
func (x *index) get(key string) entry {
	if e := x.live.get(key); e.it != nil {
		return e
	}
	return x.dead.get(key)
}

// at returns the row that holds a key's pair at a revision, if it has one then.
func (x *index) at(it *item, rev int64) (row, bool) {
	if it.newest.main <= rev { // mostly the newest is wanted
		return it.newest, !it.newest.tombstone()
	}
	p, _ := x.past.find(it.older, lastChange(rev))
	if p == nil || p.at <= rev { // deleted by then
		return row{}, false
	}
	return p.row, true
}

// nextChange returns a key's first change after a position. There must be one, and all must be above the compact revision.
func (x *index) nextChange(it *item, after Revision) Revision {
	switch p, newer := x.past.find(it.older, after); {
	case p != nil && (row{main: p.at, sub: p.atSub}).after(after): // also finds deletions, which are not linked into the history
		return Revision{Main: p.at, Sub: int64(p.atSub)}
	case newer != nil:
		return newer.revision()
	}
	return it.newest.revision()
}

// put gives a key the history that next returns, which ends in a pair. next is told the one there is, nil if there is none.
func (x *index) put(key string, next func(was *item) item) {
	dead := false
	x.live.put(key, func(was *item) item {
		if was == nil && x.dead.len() > 0 {
			was = x.dead.get(key).it
			dead = was != nil
		}
		return next(was)
	})
	if dead {
		x.dead.remove(key)
	}
}

// supersede notes that a later row takes the place of a key's newest pair. It returns what the key's next history has as older.
func (x *index) supersede(was *item, by Revision) (older int64) {
	return x.past.push(by, was.newest, was.older)
}

// bury moves a run of live keys to the dead ones. tombstone returns the row that ends the history of each.
func (x *index) bury(r leafRun, tombstone func(e entry) row) {
	items := make([]item, 0, maxEntries)
	for i := r.from; i < r.to; i++ {
		e := r.leaf.entry(i)
		w := tombstone(e)
		items = append(items, item{newest: w, older: x.supersede(e.it, w.revision())})
	}
	x.dead.addRun(r, items)
	x.live.removeRun(r)
}

// span is a range of keys.
type span struct {
	from, to  string
	unbounded bool // no key is too large
}

func newSpan(key, end []byte) span {
	if len(end) == 1 && end[0] == 0 {
		return span{from: alias(key), unbounded: true}
	}
	return span{from: alias(key), to: alias(end)}
}

func (s span) ends(key string) bool { return !s.unbounded && key >= s.to }

// ascendLive calls f for all keys of the span that have a pair now, in order, until f returns false.
func (x *index) ascendLive(s span, f func(e entry) bool) {
	for c := x.live.seek(s.from); c.more(); c.next() {
		if e := c.entry(); s.ends(e.key) || !f(e) {
			return
		}
	}
}

// ascend calls f for all keys of the span that have any history, in order, until f returns false.
func (x *index) ascend(s span, f func(e entry) bool) {
	live, dead := x.live.seek(s.from), x.dead.seek(s.from)
	for live.more() || dead.more() {
		c := &live
		if !live.more() || dead.more() && dead.entry().key < live.entry().key {
			c = &dead
		}
		if e := c.entry(); s.ends(e.key) || !f(e) {
			return
		}
		c.next()
	}
}

// countLive returns the number of keys in the span that have a pair now, in logarithmic time.
func (x *index) countLive(s span) int {
	end := x.live.len()
	if !s.unbounded {
		end = x.live.rank(s.to)
	}
	return max(0, end-x.live.rank(s.from))
}
