package mvcc

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Keys in the meta bucket. The first two are etcd's, the third is ours; see the package comment for their values.
var (
	scheduledKey = []byte("scheduledCompactRev")
	finishedKey  = []byte("finishedCompactRev")
	currentKey   = []byte("currentRev")
)

const (
	currentBytes = 8 + 8 + 8 + 4
	// noCompaction is the compact revision before the first compaction, as in etcd.
	noCompaction = -1
	// firstRevision is the revision of an empty store.
	firstRevision = 1
	// leastRowBytes is what a row takes in the file at least.
	leastRowBytes = 16 + revisionBytes + 3 + checksumBytes
)

// Open reads the store that db holds and builds its index. Every row is verified on the way.
func Open(db *backend.DB, recent Recent) (*Store, error) {
	s := &Store{db: db, recent: recent.withDefaults()}
	err := db.Read(func(tx *bbolt.Tx) error {
		if err := s.readMeta(tx); err != nil {
			return err
		}
		return s.readRows(db.Rows(tx, backend.Key), min(s.rows, tx.Size()/leastRowBytes))
	})
	if err != nil {
		return nil, fmt.Errorf("open key space: %w", err)
	}
	s.base = s.revision
	s.garbageBytes = s.index.past.bytesAt(s.compact)
	return s, nil
}

func (s *Store) readMeta(tx *bbolt.Tx) error { return s.readMetaWith(tx, backend.Uncommitted{}) }

func (s *Store) readMetaWith(tx *bbolt.Tx, changes backend.Uncommitted) (err error) {
	s.revision, s.compact = firstRevision, noCompaction
	if v := changes.Get(tx, backend.Meta, currentKey); v != nil {
		if len(v) != currentBytes ||
			binary.BigEndian.Uint32(v[24:]) != crc32.Checksum(v[:24], castagnoli) {
			return fmt.Errorf("record %s: %w", currentKey, backend.ErrDamaged)
		}
		s.revision = int64(binary.BigEndian.Uint64(v))
		s.compact = int64(binary.BigEndian.Uint64(v[8:]))
		s.rows = int64(binary.BigEndian.Uint64(v[16:]))
	}
	scheduled, err := readCompactRevisionWith(tx, changes, scheduledKey)
	if err != nil {
		return err
	}
	if s.finished, err = readCompactRevisionWith(tx, changes, finishedKey); err != nil {
		return err
	}
	if scheduled != s.compact || s.finished > s.compact || s.compact > s.revision {
		return fmt.Errorf("revision %d, compacted at %d, compaction scheduled at %d and finished at %d: %w",
			s.revision, s.compact, scheduled, s.finished, backend.ErrDamaged)
	}
	return nil
}

// readCompactRevision reads one of etcd's two compaction records.
func readCompactRevision(tx *bbolt.Tx, key []byte) (int64, error) {
	return readCompactRevisionWith(tx, backend.Uncommitted{}, key)
}

func readCompactRevisionWith(tx *bbolt.Tx, changes backend.Uncommitted, key []byte) (int64, error) {
	v := changes.Get(tx, backend.Meta, key)
	if v == nil {
		return noCompaction, nil
	}
	return parseCompactRevision(key, v)
}

func parseCompactRevision(key, v []byte) (int64, error) {
	r, _, err := parseRevisionKey(v)
	if err != nil {
		return 0, fmt.Errorf("record %s: %w", key, err)
	}
	return r.Main, nil
}

// readRows builds the index by repeating history: what a WriteTxn does for each change, without making views possible. While some rows go into
// the index, the next ones are read.
func (s *Store) readRows(rows *backend.Rows, count int64) error {
	limit := cmp.Or(s.db.Memory(), math.MaxInt64) / loadingShare
	x := indexing{s: s, keys: newLoading(min(count, limit/loadedKeyBytes+1)), limit: limit}
	r := rowReader{from: rows, revision: s.revision, hash: x.keys.hash}
	var next, read rowBatch
	for more := true; more || len(next.rows) > 0; {
		next, read = read, next
		next.clear()
		var readErr, indexErr error
		s.db.Together(
			func() { indexErr = x.take(&read) },
			func() {
				if more {
					more, readErr = r.read(&next)
				}
			},
		)
		if err := cmp.Or(indexErr, readErr); err != nil {
			return err
		}
	}
	x.bury()
	x.buildTrees(s.db.Together)
	if r.rows != s.rows {
		return fmt.Errorf("%d rows instead of %d: %w", r.rows, s.rows, backend.ErrDamaged)
	}
	return nil
}

// How many rows, and about how many bytes of their keys, go into the index at a time.
const (
	rowsAtOnce     = 4096
	keyBytesAtOnce = 1 << 20
)

// rowBatch is what was read of some rows.
type rowBatch struct {
	rows  []readRow
	names []byte // the keys, one behind the other
}

func (b *rowBatch) clear() { b.rows, b.names = b.rows[:0], b.names[:0] }

// readRow is a row, and what it says of its key.
type readRow struct {
	row
	nameEnd                           int
	modified, created, version, lease int64
	hash                              uint32
	place                             uint64 // see loading.fetch
}

// rowReader reads and verifies rows.
type rowReader struct {
	from     *backend.Rows
	revision int64 // of the store
	hash     func(name []byte) uint32
	last     Revision
	rows     int64
	kv       mvccpb.KeyValue // one for all rows: there may be millions
	// expand also checks that compressed values can be expanded, into buffer.
	expand bool
	buffer []byte
}

// read reads the next rows, and reports whether there are more.
func (r *rowReader) read(into *rowBatch) (more bool, err error) {
	for len(into.rows) < rowsAtOnce && len(into.names) < keyBytesAtOnce {
		k, v, err := r.from.Next()
		if k == nil || err != nil {
			return false, err
		}
		rev, tombstone, err := parseRevisionKey(k)
		if err != nil {
			return false, err
		}
		if r.rows > 0 && rev.Compare(r.last) <= 0 || rev.Main > r.revision {
			return false, fmt.Errorf("row %v after %v, in a store at revision %d: %w", rev, r.last, r.revision, backend.ErrDamaged)
		}
		r.last = rev
		r.rows++
		value, err := openRowValue(k, v)
		if err == nil && r.expand {
			value, err = expandPair(value, &r.buffer)
		}
		if err != nil {
			return false, err
		}
		r.kv.Reset()
		size, err := decodeFields(value, &r.kv)
		if err != nil {
			return false, err
		}
		into.names = append(into.names, r.kv.Key...)
		into.rows = append(into.rows, readRow{
			row: newRow(rev, len(k)+size+checksumBytes, tombstone), nameEnd: len(into.names), modified: r.kv.ModRevision,
			created: r.kv.CreateRevision, version: r.kv.Version, lease: r.kv.Lease, hash: r.hash(r.kv.Key),
		})
	}
	return true, nil
}

// indexing is the index on its way.
type indexing struct {
	s          *Store
	keys       *loading     // nil once the trees are built
	limit      int64        // of keys.bytes
	last       int64        // main revision of the last row
	tombstones []deletedKey // of that revision
}

// buildTrees ends the loading, unless it has ended already.
func (x *indexing) buildTrees(together func(...func())) {
	if x.keys != nil {
		x.s.index.live, x.s.index.dead = x.keys.index(together)
		x.keys = nil
	}
}

// bury lists the deletions of a revision, which comes after all that the revision has superseded.
func (x *indexing) bury() {
	for _, d := range x.tombstones {
		x.s.index.past.pushDeleted(x.last+1, d)
	}
	x.tombstones = x.tombstones[:0]
}

func (x *indexing) take(b *rowBatch) error {
	var kv mvccpb.KeyValue
	name := 0
	if x.keys != nil {
		x.keys.fetch(b.rows)
	}
	for i := range b.rows {
		r := &b.rows[i]
		if r.main != x.last {
			x.bury()
		}
		x.last = r.main
		x.s.bytes += int64(r.bytes())
		kv.Key, name = b.names[name:r.nameEnd], r.nameEnd
		kv.ModRevision, kv.CreateRevision, kv.Version, kv.Lease = r.modified, r.created, r.version, r.lease
		if err := x.row(r.row, &kv, r.hash); err != nil {
			return err
		}
		if r.tombstone() {
			x.tombstones = append(x.tombstones, deletedKey{key: string(kv.Key), row: r.row})
		}
	}
	return nil
}

// row adds one row to the history of its key.
func (x *indexing) row(w row, kv *mvccpb.KeyValue, hash uint32) (err error) {
	if x.keys == nil {
		return x.rowInTrees(w, kv)
	}
	k, known := x.keys.findOrAdd(kv.Key, hash)
	var was *item
	if known {
		was = &k.item
	}
	if k.item, err = x.next(was, w, kv); x.keys.bytes > x.limit {
		x.buildTrees(env.OneByOne) // this job runs beside the reader already
	}
	return err
}

// rowInTrees is row after the trees have been built.
func (x *indexing) rowInTrees(w row, kv *mvccpb.KeyValue) (err error) {
	index, key := &x.s.index, alias(kv.Key)
	var it item
	if !w.tombstone() {
		index.put(key, func(was *item) item {
			it, err = x.next(was, w, kv)
			return it
		})
		return err
	}
	it, err = x.next(index.get(key).it, w, kv)
	index.live.remove(key)
	index.dead.put(key, func(*item) item { return it })
	return err
}

// next returns the history of a key after a row. was is its history so far, or nil.
func (x *indexing) next(was *item, w row, kv *mvccpb.KeyValue) (item, error) {
	if !continues(was, w, kv) {
		return item{}, outOfOrder(w, kv)
	}
	it := item{newest: w, created: kv.CreateRevision, version: kv.Version, lease: kv.Lease}
	if was == nil || w.tombstone() || was.version == 0 {
		x.s.shape = w.main
	}
	if was != nil {
		it.older = was.older
		if was.version > 0 {
			it.older = x.s.index.supersede(was, w.revision())
		}
	}
	return it, nil
}

func outOfOrder(w row, kv *mvccpb.KeyValue) error {
	return fmt.Errorf("row %v of key %q does not follow the one before: %w", w.revision(), kv.Key, backend.ErrDamaged)
}

// continues reports whether a row may be the next one of a key, it being the history so far. The oldest row left by
// compactions may be any.
func continues(it *item, w row, kv *mvccpb.KeyValue) bool {
	// A compaction removes the superseded puts of a revision before its tombstones, so puts may be missing after such a tombstone.
	sameRevision := it != nil && it.newest.main == w.main
	if w.tombstone() {
		return len(kv.Key) > 0 && kv.Version == 0 && kv.CreateRevision == 0 && (it == nil || it.version > 0 || sameRevision)
	}
	if len(kv.Key) == 0 || kv.ModRevision != w.main || kv.Version <= 0 || kv.CreateRevision > w.main {
		return false
	}
	switch {
	case it == nil:
		return true
	case it.version > 0:
		return kv.CreateRevision == it.created && kv.Version == it.version+1
	}
	return kv.CreateRevision == w.main && (kv.Version == 1 || sameRevision)
}
