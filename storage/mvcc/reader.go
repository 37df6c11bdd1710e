package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"sort"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/buffer"
	"github.com/quorumkv/quorumkv/storage/backend"
)

const (
	// sliceRows and sliceBytes bound one bbolt transaction of a reader, so that none holds up the writer for long.
	sliceRows  = 4096
	sliceBytes = 4 << 20
)

// reader is a state of the store: the index as it was, and where the rows are. Rows above base are in the overlay, all
// others in bbolt, so none is found twice and none is missed.
type reader struct {
	db      *backend.DB
	index   index
	overlay []Event // by revision
	base    int64
	// revision and compact are the newest revision and the compact revision.
	revision, compact int64
	// shape is the newest revision that created or deleted a key: from it on, the keys with a pair are those in live.
	shape int64
	pacer *pacer
}

func (r *reader) Revision() int64        { return r.revision }
func (r *reader) CompactRevision() int64 { return r.compact }

func (r *reader) Range(key, end []byte, o RangeOptions) (res RangeResult, err error) {
	w, err := r.newWalk(key, end, o)
	switch {
	case err != nil:
	case o.CountOnly:
		res.Count, err = r.visitAndCount(w, func(ref) error { return nil })
	case o.selects():
		res, err = r.clone().selectedRange(w, o)
	case o.KeysOnly:
		res, err = r.keysRange(w, o)
	default:
		res, err = r.plainRange(w)
	}
	if err != nil {
		return RangeResult{}, r.rangeError(o, err)
	}
	return res, nil
}

// clone returns a copy for code that stores a pointer to the reader, so that a plain range can leave the original on the stack.
func (r *reader) clone() *reader {
	c := *r
	return &c
}

// plainRange reads the pairs of a walk with their values.
func (r *reader) plainRange(w walk) (RangeResult, error) {
	var p pick
	count, err := r.visitAndCount(w, func(f ref) error { return p.add(r, f) })
	if err == nil {
		err = r.fetch(&p)
	}
	return RangeResult{KVs: p.kvs, Count: count, More: count > len(p.kvs)}, err
}

// keysRange reads the pairs of a walk without their values.
func (r *reader) keysRange(w walk, o RangeOptions) (RangeResult, error) {
	if len(w.end) == 0 { // the compare in every write of Kubernetes
		if e := r.index.live.get(alias(w.key)); e.it != nil && e.it.newest.main <= w.revision {
			p := ref{row: e.it.newest, key: e.key, newest: e.it}.indexed()
			return RangeResult{KVs: p.appendTo(nil), Count: 1}, r.pacer.did(1, 0)
		}
	}
	return r.clone().selectedRange(w, o)
}

// selectedRange serves any range that returns pairs.
func (r *reader) selectedRange(w walk, o RangeOptions) (res RangeResult, err error) {
	if o.KeysOnly {
		scan := scanner{r: r, yield: func(p pair) error {
			res.KVs = p.appendTo(res.KVs)
			return nil
		}}
		if res.Count, res.More, err = r.choose(w, o, scan.add); err == nil {
			err = scan.flush()
		}
		return res, err
	}
	var p pick
	if res.Count, res.More, err = r.choose(w, o, func(f ref) error { return p.add(r, f) }); err == nil {
		err = r.fetch(&p)
	}
	res.KVs = p.kvs
	return res, err
}

// rangeError puts an error of a range in the terms of who asked for it.
func (r *reader) rangeError(o RangeOptions, err error) error {
	if errors.Is(err, ErrStaleView) && o.Revision > 0 && !errors.Is(err, backend.ErrClosed) {
		// A row that the state at that revision needs is removed only by a compaction above it.
		return ErrCompacted
	}
	return err
}

// pick is a growing answer: pairs found, and the places left for those that must be read from bbolt.
type pick struct {
	kvs  []*mvccpb.KeyValue
	cold []coldRow
}

type coldRow struct {
	row
	key string
	to  int // position in kvs, or among the places
	// verified is 0 for a row that was copied as it is stored. For a compressed row it is the length of the encoded pair that was copied
	// in its place, after the row's checksum was verified.
	verified int
}

// add appends the pair of a row of a key.
func (p *pick) add(r *reader, w ref) error {
	if w.main <= r.base {
		p.cold = append(p.cold, coldRow{row: w.row, key: w.key, to: len(p.kvs)})
		p.kvs = append(p.kvs, nil)
		return nil
	}
	p.kvs = append(p.kvs, r.recent(w.row))
	return r.pacer.did(0, w.bytes())
}

// recent returns the pair of a row in the overlay.
func (r *reader) recent(w row) *mvccpb.KeyValue { return r.overlay[r.overlayIndex(w.revision())].KV }

// overlayIndex finds a revision in the overlay; one that it does not hold would have its place there.
func (r *reader) overlayIndex(rev Revision) int {
	return sort.Search(len(r.overlay), func(i int) bool { return r.overlay[i].Rev.Compare(rev) >= 0 })
}

// fetch reads the cold rows, in slices.
func (r *reader) fetch(p *pick) error {
	for rest := p.cold; len(rest) > 0; {
		n, size := 0, 0
		for n < len(rest) && n < sliceRows && (n == 0 || size+rest[n].bytes() <= paceBytes) {
			size += rest[n].bytes()
			n++
		}
		if err := r.fetchSlice(p.kvs, rest[:n], size); err != nil {
			return err
		}
		if err := r.pacer.did(0, size); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// fetchSlice reads rows of the given total size into their places in kvs.
func (r *reader) fetchSlice(kvs []*mvccpb.KeyValue, rows []coldRow, size int) error {
	block, err := r.copyRows(nil, rows, size, true)
	if err != nil {
		return err
	}
	pairs := make([]mvccpb.KeyValue, len(rows))
	for i := range rows {
		if block, err = rows[i].open(block, &pairs[i]); err != nil {
			return err
		}
		kvs[rows[i].to] = &pairs[i]
	}
	return nil
}

// copyRows appends rows of the given total size to block. They are verified and decoded later, outside the bbolt transaction.
// A compressed row is verified at once, to save a copy, and its value is expanded only if values is set.
func (r *reader) copyRows(block []byte, rows []coldRow, size int, values bool) ([]byte, error) {
	block = buffer.Grow(block, size)
	err := r.stored(rows, func(w *coldRow, k, v []byte) error {
		if !isCompressed(v) {
			block = append(append(block, k...), v...)
			return nil
		}
		pair, err := w.openCompressed(k, v)
		switch {
		case err != nil:
		case values:
			w.verified = pair.size()
			block, err = pair.appendTo(block)
		default:
			w.verified = len(pair.fields)
			block = append(block, pair.fields...)
		}
		return err
	})
	return block, err
}

// open verifies and decodes the row at the start of a block from copyRows, and returns the rest of the block. kv must be zero.
func (w *coldRow) open(block []byte, kv *mvccpb.KeyValue) (rest []byte, err error) {
	if w.verified > 0 {
		return block[w.verified:], w.decode(block[:w.verified], kv)
	}
	value, err := openRowValue(block[:revisionBytes], block[revisionBytes:w.bytes()])
	if err == nil {
		err = w.decode(value, kv)
	}
	return block[w.bytes():], err
}

// stored calls f with the key and the value of rows as they are in bbolt, of the size that the index says unless they are
// compressed. Both are valid only until f returns.
func (r *reader) stored(rows []coldRow, f func(w *coldRow, k, v []byte) error) error {
	err := r.db.Read(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(backend.Key).Cursor()
		var key []byte
		for i := range rows {
			w := &rows[i]
			key = appendRevisionKey(key[:0], w.revision(), false)
			var k, v []byte
			if i > 0 && w.follows(rows[i-1].row) { // keys that were written in order, as by a bulk load
				k, v = cursor.Next()
			}
			if !bytes.Equal(k, key) {
				k, v = cursor.Seek(key)
			}
			if !bytes.Equal(k, key) {
				return missingRow(tx, w.revision(), r.compact)
			}
			if len(k)+len(v) != w.bytes() && !isCompressed(v) {
				return fmt.Errorf("row %v has %d bytes instead of %d: %w", w.revision(), len(k)+len(v), w.bytes(),
					backend.ErrDamaged)
			}
			if err := f(w, k, v); err != nil {
				return err
			}
		}
		return nil
	})
	return readError(err)
}

// decode fills kv, which must be zero, from a row's verified value, which has to be that of the key.
func (w *coldRow) decode(value []byte, kv *mvccpb.KeyValue) error {
	if err := decodeKeyValue(value, kv); err != nil {
		return err
	}
	if string(kv.Key) != w.key || kv.ModRevision != w.main {
		return fmt.Errorf("row %v holds key %q at revision %d instead of %q: %w", w.revision(), kv.Key,
			kv.ModRevision, w.key, backend.ErrDamaged)
	}
	return nil
}

// missingRow tells a row that a later compaction took from one that was lost.
func missingRow(tx *bbolt.Tx, r Revision, compact int64) error {
	scheduled, err := readCompactRevision(tx, scheduledKey)
	switch {
	case err != nil:
		return err
	case scheduled > compact:
		return ErrStaleView
	}
	return fmt.Errorf("row %v is missing: %w", r, backend.ErrDamaged)
}

// readError puts an error of the backend in our terms: a closed one means that another generation took over.
func readError(err error) error {
	if errors.Is(err, backend.ErrClosed) {
		return fmt.Errorf("%w: %w", ErrStaleView, err)
	}
	return err
}
