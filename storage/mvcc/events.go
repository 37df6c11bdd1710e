package mvcc

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// errEnough ends a scan that has found what it wants.
var errEnough = errors.New("enough")

// Events returns the changes from a revision on, in order and whole revisions only: as many as are in about atMost bytes, but
// at least one revision unless from lies in the future. next is the first revision that is not among them. The events
// are shared and must not be modified. It fails as [View.Scan] does.
func (v *View) Events(from int64, atMost int) (events []Event, next int64, err error) {
	from = max(from, firstRevision+1)
	size, next := 0, max(from, v.revision+1)
	err = v.Scan(Revision{Main: from}, func(e *Event) bool {
		if n := len(events); n > 0 && e.Rev.Main > events[n-1].Rev.Main && size >= atMost {
			next = e.Rev.Main
			return false
		}
		size += e.rowBytes()
		events = append(events, v.Keep(e))
		return true
	})
	if err != nil {
		return nil, from, err
	}
	return events, next, nil
}

// Scan calls f with the changes from a position on, in order, until f returns false. An event is valid only during the call;
// see [View.Keep]. No bbolt transaction is open during the call, so f may block or read the view.
//
// Every revision above the compact revision has a row, so a gap in the file is noticed. The compact revision itself may have none: a
// restore raises the revision without a change and compacts there.
//
// Errors: ErrCompacted when from is below the compact revision and no longer in memory, ErrStaleView when a compaction has overtaken
// the view, and backend.ErrDamaged.
func (v *View) Scan(from Revision, f func(*Event) bool) error {
	if from.Main <= firstRevision {
		from = Revision{Main: firstRevision + 1}
	}
	switch {
	case from.Main > v.revision:
		return nil
	case from.Main < v.compact && !v.Recent(from.Main):
		return ErrCompacted
	case !v.Recent(from.Main):
		if more, err := v.scanFile(from, v.base, f); !more {
			return err
		}
		from = Revision{Main: v.base + 1}
	}
	v.scanOverlay(from, lastChange(v.revision), f)
	return nil
}

// lastChange is a position at or after the last change of a revision.
func lastChange(main int64) Revision { return Revision{Main: main, Sub: maxSub} }

// Keep returns a copy of an event from Scan or ScanRanges that stays valid. It must not be modified.
func (v *View) Keep(e *Event) Event {
	if v.Recent(e.Rev.Main) {
		return e.clone()
	}
	kv := e.KV
	data := slices.Concat(kv.Key, kv.Value)
	kept := &mvccpb.KeyValue{
		Key: data[:len(kv.Key):len(kv.Key)], CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
	}
	if len(kv.Value) > 0 {
		kept.Value = data[len(kv.Key):]
	}
	return Event{Rev: e.Rev, KV: kept, Delete: e.Delete}
}

// Recent reports whether the view has the changes from a revision on in memory.
func (v *View) Recent(from int64) bool { return from > v.base }

// scanOverlay calls f with the changes from first to last, which are in memory. It reports whether f wants more.
func (v *View) scanOverlay(first, last Revision, f func(*Event) bool) (more bool) {
	at := v.overlayIndex(first)
	if at > 0 && v.overlay[at-1].packed != nil && v.overlay[at-1].Rev.Main == first.Main {
		at-- // first may be inside it
	}
	for e := range each(v.overlay[at:]) {
		if e.Rev.Compare(last) > 0 {
			break
		}
		if e.Rev.Compare(first) >= 0 && !f(e) {
			return false
		}
	}
	return true
}

// scanFile is scanOverlay for changes that are in the file, up to the end of revision last.
func (v *View) scanFile(first Revision, last int64, f func(*Event) bool) (more bool, err error) {
	var c rowChunk
	for done := false; !done; {
		if first, done, err = v.fill(&c, first, last); err != nil {
			return false, err
		}
		if more, err = c.drain(f); !more {
			return false, err
		}
	}
	return true, nil
}

// fill copies rows from first on into a chunk. Unless it has reached last, next is the first row that did not fit.
func (v *View) fill(c *rowChunk, first Revision, last int64) (next Revision, done bool, err error) {
	expected := first
	_, err = v.scan(first, last, func(_, value []byte, r Revision, tombstone bool) error {
		if !v.follows(r, expected) {
			return fmt.Errorf("row %v where %v was expected: %w", r, expected, backend.ErrDamaged)
		}
		if next = r; len(c.values) >= chunkBytes {
			return errEnough
		}
		expected = Revision{Main: r.Main, Sub: r.Sub + 1}
		return c.add(r, tombstone, value)
	})
	switch {
	case errors.Is(err, errEnough):
		return next, false, nil
	case err == nil && (expected.Main != last || !v.mayEnd(expected)):
		err = fmt.Errorf("rows end before %v, expected rows up to revision %d: %w", expected, last, backend.ErrDamaged)
	}
	return next, true, err
}

// chunkBytes is how much of the file a scan copies in one bbolt transaction.
const chunkBytes = 64 << 10

// rowChunk holds verified and expanded rows outside of the bbolt transaction that read them. Its memory is reused.
type rowChunk struct {
	rows   []row // with the size of the value alone
	values []byte
	kv     mvccpb.KeyValue
	event  Event
}

func (c *rowChunk) add(r Revision, tombstone bool, content []byte) error {
	values, err := appendPair(c.values, content)
	if err == nil {
		c.rows, c.values = append(c.rows, newRow(r, len(values)-len(c.values), tombstone)), values
	}
	return err
}

// drain empties the chunk into f, and reports whether f wants more.
func (c *rowChunk) drain(f func(*Event) bool) (more bool, err error) {
	rows, values := c.rows, c.values
	c.rows, c.values = c.rows[:0], c.values[:0]
	for _, w := range rows {
		c.kv.Reset()
		if err := decodeKeyValue(values[:w.bytes()], &c.kv); err != nil {
			return false, err
		}
		values = values[w.bytes():]
		c.kv.ModRevision = w.main // not stored in a tombstone
		c.event = Event{Rev: w.revision(), KV: &c.kv, Delete: w.tombstone()}
		if !f(&c.event) {
			return false, nil
		}
	}
	return true, nil
}

// storedEvent is the change that a row holds. It does not alias value.
func storedEvent(value []byte, r Revision, tombstone bool) (Event, error) {
	e := Event{Rev: r, KV: &mvccpb.KeyValue{}, Delete: tombstone}
	pair, err := appendPair(nil, value)
	if err == nil {
		err = decodeKeyValue(pair, e.KV)
	}
	e.KV.ModRevision = r.Main // not stored in a tombstone
	return e, err
}

// follows reports whether a row may come where another was expected: that one, or the first of the next revision. At the
// compact revision the rows that others of the same revision superseded are gone.
func (v *View) follows(r, expected Revision) bool {
	if r.Main == expected.Main {
		return r.Sub == expected.Sub || r.Main == v.compact
	}
	return r == Revision{Main: expected.Main + 1} && v.mayEnd(expected)
}

// mayEnd reports whether a revision may lack the expected row: it has had a row already, or it is the compact revision.
func (v *View) mayEnd(expected Revision) bool { return expected.Sub > 0 || expected.Main == v.compact }

// Before returns the pair that a key had before a revision: nil when there was none, or when it is compacted and no
// longer in memory. Errors: ErrStaleView and backend.ErrDamaged.
func (v *View) Before(key []byte, rev int64) (*mvccpb.KeyValue, error) {
	if rev-1 < v.compact {
		return v.recentBefore(key, rev), nil
	}
	if rev-1 < firstRevision {
		return nil, nil
	}
	res, err := v.Range(key, nil, RangeOptions{Revision: rev - 1})
	if errors.Is(err, ErrCompacted) { // by a compaction that the view does not know
		err = ErrStaleView
	}
	if err != nil || len(res.KVs) == 0 {
		return nil, err
	}
	return res.KVs[0], nil
}

// SizeBefore is an upper bound of the encoded size of what Before returns. It reads only the index.
func (v *View) SizeBefore(key []byte, rev int64) int {
	if it := v.index.get(alias(key)).it; it != nil {
		if w, ok := v.index.at(it, rev-1); ok {
			return w.encodedBytes()
		}
	}
	return 0
}

// recentBefore is Before for what the overlay may hold.
func (v *View) recentBefore(key []byte, rev int64) *mvccpb.KeyValue {
	it := v.index.get(alias(key)).it
	if it == nil {
		return nil
	}
	if w, ok := v.index.at(it, rev-1); ok && v.Recent(w.main) {
		return v.overlay[v.overlayIndex(w.revision())].KV
	}
	return nil
}
