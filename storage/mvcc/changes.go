package mvcc

import (
	"bytes"
	"math"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// RangeSince selects the changes to a range of keys (see [Reader]) from a revision on.
type RangeSince struct {
	Key, End string
	Since    int64
}

func (r RangeSince) span() span { return span{from: r.Key, to: r.End, unbounded: r.End == "\x00"} }

// ScanRanges is [View.Scan] for a caller that wants only the changes of some ranges. It finds them in the index if that is
// cheaper than reading all history, so a range that has not changed costs no read at all. f may get other changes too.
func (v *View) ScanRanges(ranges []RangeSince, f func(*Event) bool) error {
	from := int64(math.MaxInt64)
	for _, r := range ranges {
		from = min(from, r.Since)
	}
	extents, ok := v.locate(ranges, from)
	if !ok {
		return v.Scan(Revision{Main: from}, f)
	}
	for _, x := range extents {
		if more, err := v.scanExtent(x, f); !more {
			return err
		}
	}
	return nil
}

// An index search gives up after work that is comparable to reading a batch of history.
const (
	searchKeys    = 128 << 10
	searchChanges = 8 << 10
	// fewRows is the number of rows in memory that are read without asking the index.
	fewRows = 16
	// nearbyRows is the distance up to which two changes of one revision are read together with those between them.
	nearbyRows = 1024
)

// extent is consecutive changes of one revision.
type extent struct{ first, last Revision }

// locate returns, in order, extents that contain all changes of the ranges. from is the lowest of their revisions.
func (v *View) locate(ranges []RangeSince, from int64) (extents []extent, ok bool) {
	if from <= v.compact { // the index may lack a pair that the compact revision deleted, and so the deletion
		return nil, false
	}
	keys := 0
	for _, r := range ranges {
		if keys++; r.End != "" {
			live, dead := v.index.live.interval(r.span()), v.index.dead.interval(r.span())
			keys += live.len() + dead.len()
		}
	}
	if keys > searchKeys || v.Recent(from) && v.fewerRows(from, keys+fewRows) {
		return nil, false
	}
	s := search{index: &v.index}
	for _, r := range ranges {
		if !s.addRange(r) {
			return nil, false
		}
	}
	return coalesce(s.found), true
}

// fewerRows reports whether the changes from a revision on, which are in memory, are fewer than n.
func (v *View) fewerRows(from int64, n int) bool {
	rest := v.overlay[v.overlayIndex(Revision{Main: from}):]
	rows := len(rest)
	for i := 0; i < len(rest) && rows < n; i++ {
		rows += rest[i].rows() - 1
	}
	return rows < n
}

// search collects the positions of changes from the index.
type search struct {
	index *index
	found []extent
}

// addRange reports whether the search is still within its limit.
func (s *search) addRange(r RangeSince) (ok bool) {
	if r.End == "" {
		it := s.index.get(r.Key).it
		return it == nil || s.addKey(it, r.Since)
	}
	ok = true
	s.index.ascend(r.span(), func(e entry) bool {
		ok = s.addKey(e.it, r.Since)
		return ok
	})
	return ok
}

// addKey follows a key's history back to a revision.
func (s *search) addKey(it *item, since int64) (ok bool) {
	newer, number := it.newest, it.older
	for newer.main >= since && len(s.found) < searchChanges {
		s.found = append(s.found, extent{newer.revision(), newer.revision()})
		p := s.index.past.get(number)
		if p == nil || p.at < since {
			break
		}
		// Of a deletion that is not the newest change, the index knows only the revision: the one that ended p. It may also
		// precede a put within one revision.
		if p.at < newer.main || newer.sub > 0 && !newer.tombstone() {
			s.found = append(s.found, extent{Revision{Main: p.at}, lastChange(p.at)})
		}
		if newer, number = p.row, number-int64(p.older); p.older == 0 {
			number = 0
		}
	}
	return len(s.found) < searchChanges
}

// coalesce sorts extents and merges those that overlap or are nearby.
func coalesce(extents []extent) []extent {
	slices.SortFunc(extents, func(a, b extent) int { return a.first.Compare(b.first) })
	merged := extents[:0]
	for _, x := range extents {
		n := len(merged) - 1
		if n >= 0 && merged[n].last.Main == x.first.Main && x.first.Sub-merged[n].last.Sub <= nearbyRows {
			merged[n].last.Sub = max(merged[n].last.Sub, x.last.Sub)
		} else {
			merged = append(merged, x)
		}
	}
	return merged
}

// scanExtent calls f with the changes of an extent, and reports whether f wants more.
func (v *View) scanExtent(x extent, f func(*Event) bool) (more bool, err error) {
	switch {
	case v.Recent(x.first.Main):
		return v.scanOverlay(x.first, x.last, f), nil
	case x.first != x.last:
		return v.scanFile(x.first, x.last, f)
	}
	var c rowChunk
	if err := v.db.Read(func(tx *bbolt.Tx) error { return v.fillOne(tx, &c, x.first) }); err != nil {
		return false, readError(err)
	}
	return c.drain(f)
}

// fillOne copies one row into a chunk, without the read-ahead of a scan.
func (v *View) fillOne(tx *bbolt.Tx, c *rowChunk, r Revision) error {
	key := appendRevisionKey(nil, r, false)
	k, stored := tx.Bucket(backend.Key).Cursor().Seek(key)
	if !bytes.HasPrefix(k, key) {
		return missingRow(tx, r, v.compact)
	}
	value, err := openRowValue(k, stored)
	if err != nil {
		return err
	}
	return c.add(r, len(k) == tombstoneBytes, value)
}
