package mvcc

import (
	"bytes"
	"math"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// RangeSince selects the changes to a range of keys (see [Reader]) from a revision on.
type RangeSince struct {
	Key, End string
	Since    int64
}

func (r RangeSince) span() span { return span{from: r.Key, to: r.End, unbounded: r.End == "\x00"} }

func (r RangeSince) selects(e *Event) bool {
	key := alias(e.KV.Key)
	return e.Rev.Main >= r.Since && (r.End == "" && key == r.Key || key >= r.Key && !r.span().ends(key))
}

// ScanRanges is [View.Scan] for a caller that wants only the changes of some ranges. It finds them in the index if that is
// cheaper than reading all history, so a range that has not changed costs no read at all. f may get other changes too.
func (v *View) ScanRanges(ranges []RangeSince, f func(*Event) bool) error {
	return v.scanRanges(ranges, len(ranges)+firstSearchKeys, f)
}

// scanRanges is ScanRanges with the initial limit of its search.
func (v *View) scanRanges(ranges []RangeSince, limit int, f func(*Event) bool) error {
	from := int64(math.MaxInt64)
	for _, r := range ranges {
		from = min(from, r.Since)
	}
	if v.Recent(from) && v.fewerRows(from, v.keysIn(ranges)+fewRows) {
		return v.Scan(Revision{Main: from}, f)
	}
	// The compact revision is always read sequentially: the index may lack a pair that it deleted, and so the deletion.
	s := search{index: &v.index, ranges: ranges, limit: limit}
	if from > v.compact && s.start(Revision{Main: from}) {
		return v.scanFound(&s, f)
	}
	found := false
	err := v.Scan(Revision{Main: from}, func(e *Event) bool {
		found = e.Rev.Main > v.compact && s.worthRetrying(e) && s.start(e.Rev)
		return !found && f(e)
	})
	if err != nil || !found {
		return err
	}
	return v.scanFound(&s, f)
}

const (
	// fewRows is the number of rows in memory that are read without asking the index.
	fewRows = 16
	// nearbyRows is the distance up to which two changes of one revision in memory are read together with those between them.
	nearbyRows = 1024
	// The file is read ahead after denseRows changes that are on average at most so many rows apart.
	denseRows = 16
)

// keysIn returns about how many keys the index has in some ranges. Searching an empty range costs as much as one key.
func (v *View) keysIn(ranges []RangeSince) (keys int) {
	for _, r := range ranges {
		if r.End == "" {
			keys++
		} else {
			keys += max(1, v.index.live.interval(r.span()).len()+v.index.dead.interval(r.span()).len())
		}
	}
	return keys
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

// scanFound calls f with the changes of a search that has started, until f returns false.
func (v *View) scanFound(s *search, f func(*Event) bool) error {
	var c rowChunk
	for first, rows := s.peek().Main, 0; !v.Recent(s.peek().Main); {
		passed := (s.peek().Main - first) * (s.peek().Sub + 1) // rows, if all revisions are like the next
		dense := rows >= denseRows && passed <= int64(rows)*denseRows
		// Chunks double in size, because f may want only the first change.
		if err := v.db.Read(func(tx *bbolt.Tx) error { return v.fillFound(tx, &c, s, rows+1, dense) }); err != nil {
			return readError(err)
		}
		rows += len(c.rows)
		if more, err := c.drain(f); !more {
			return err
		}
	}
	for more := true; more && s.peek().Main <= v.revision; {
		first := s.pop()
		last := first
		for s.peek().Main == last.Main && s.peek().Sub-last.Sub <= nearbyRows {
			last = s.pop()
		}
		more = v.scanOverlay(first, last, f)
	}
	return nil
}

// fillFound copies at most the next n rows of a search from the file into an empty chunk.
func (v *View) fillFound(tx *bbolt.Tx, c *rowChunk, s *search, n int, readAhead bool) error {
	var cursor interface {
		Seek([]byte) (key, value []byte)
		Next() (key, value []byte)
	} = tx.Bucket(backend.Key).Cursor()
	if readAhead {
		cursor = v.db.Scan(tx, backend.Key)
	}
	var key, k, stored []byte
	for i := 0; i < n && len(c.values) < chunkBytes && !v.Recent(s.peek().Main); i++ {
		r := s.pop()
		key = appendRevisionKey(key[:0], r, false)
		if i > 0 && newRow(r, 0, false).follows(c.rows[i-1]) {
			k, stored = cursor.Next()
		}
		if !bytes.HasPrefix(k, key) {
			k, stored = cursor.Seek(key)
		}
		if !bytes.HasPrefix(k, key) {
			return missingRow(tx, r, v.compact)
		}
		value, err := openRowValue(k, stored)
		if err == nil {
			err = c.add(r, len(k) == tombstoneBytes, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
