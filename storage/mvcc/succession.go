package mvcc

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Succession checks that the changes of each key follow each other, as [Import] and then [Open] do. It has no index: of each key that ever
// was it holds some 50 bytes. The zero value is ready to use.
type Succession struct {
	// Together runs functions at the same time. If it is nil, they run one after the other.
	Together func(...func())

	halves [2]half
	moves  []move   // that the halves have not taken yet
	names  []byte   // the keys of moves, one behind the other
	last   Revision // of the newest row
	rows   bool     // whether there was one
	// compact is up to where the history is compacted.
	compact int64
	kv      mvccpb.KeyValue // one for all rows
}

// movesAtOnce is how many moves are taken at a time.
const movesAtOnce = 8192

// move is a change of a key.
type move struct {
	sum               keySum
	name              int // where the key ends in names
	row               row
	modified          int64
	to                stage
	mayFollowAnything bool // if the key is not known: a compaction has removed the rows before
}

// half is what became of every other key. Looking up a million keys takes longer than reading them, and each half can do it by itself.
type half struct {
	keys  map[keySum]stage
	alive int
	err   error
}

// keySum stands for a key. It is long enough that no two keys have the same.
type keySum [16]byte

// stage is how far a key has come. For a deleted key, version is 0 and created is the revision of the deletion.
type stage struct{ created, version int64 }

// Row takes the next row of another bbolt file.
func (s *Succession) Row(key, value []byte) error {
	rev, tombstone, err := parseRevisionKey(key)
	if err != nil {
		return err
	}
	if s.rows && rev.Compare(s.last) <= 0 {
		return fmt.Errorf("row %v after %v: %w", rev, s.last, backend.ErrDamaged)
	}
	s.last, s.rows = rev, true
	if len(value) == 0 {
		return nil // as in Import
	}
	content, err := unchecked(key, value)
	if err != nil {
		return err
	}
	s.kv.Reset()
	if _, err := decodeFields(content, &s.kv); err != nil {
		return err
	}
	s.add(newRow(rev, len(key)+len(value), tombstone), &s.kv, true)
	if len(s.moves) < movesAtOnce {
		return nil
	}
	return s.Settle()
}

// Meta takes a row of the bucket meta.
func (s *Succession) Meta(key, value []byte) error {
	if string(key) != string(scheduledKey) && string(key) != string(finishedKey) {
		return nil
	}
	r, err := parseCompactRevision(key, value)
	s.compact = max(s.compact, r)
	return err
}

// Change takes a change of a revision after all rows, as a watch tells it.
func (s *Succession) Change(revision int64, e *mvccpb.Event) error {
	if e.GetKv() == nil {
		return fmt.Errorf("a change of revision %d has no key: %w", revision, backend.ErrDamaged)
	}
	s.last = Revision{Main: max(revision, s.last.Main)}
	s.add(newRow(Revision{Main: revision}, 0, e.GetType() == mvccpb.Event_DELETE), e.GetKv(), false)
	return s.Settle()
}

func (s *Succession) add(w row, kv *mvccpb.KeyValue, mayFollowAnything bool) {
	digest := sha256.Sum256(kv.Key)
	s.names = append(s.names, kv.Key...)
	s.moves = append(s.moves, move{
		sum: keySum(digest[:len(keySum{})]), name: len(s.names), row: w,
		modified: kv.ModRevision, to: stage{kv.CreateRevision, kv.Version}, mayFollowAnything: mayFollowAnything,
	})
}

// Settle judges the rows that were not judged yet. It comes after the last one.
func (s *Succession) Settle() error {
	jobs := []func(){func() { s.take(0) }, func() { s.take(1) }}
	if s.Together != nil && len(s.moves) > 1 {
		s.Together(jobs...)
	} else {
		jobs[0]()
		jobs[1]()
	}
	s.moves, s.names = s.moves[:0], s.names[:0]
	return cmp.Or(s.halves[0].err, s.halves[1].err)
}

// take moves the keys of a half on.
func (s *Succession) take(which byte) {
	h := &s.halves[which]
	if h.keys == nil {
		h.keys = map[keySum]stage{}
	}
	var kv mvccpb.KeyValue
	name := 0
	for _, n := range s.moves {
		kv.Key, name = s.names[name:n.name], n.name
		if n.sum[0]%2 != which {
			continue
		}
		was, known := h.keys[n.sum]
		it := &item{created: was.created, version: was.version}
		if was.version == 0 && n.mayFollowAnything { // only stored rows can have gaps
			it.newest.main = was.created
		}
		if !known && n.mayFollowAnything {
			it = nil
		}
		kv.ModRevision, kv.CreateRevision, kv.Version = n.modified, n.to.created, n.to.version
		if !continues(it, n.row, &kv) {
			h.err = cmp.Or(h.err, outOfOrder(n.row, &kv))
			return
		}
		if n.row.tombstone() {
			n.to.created = n.row.main
		}
		h.keys[n.sum] = n.to
		switch {
		case was.version == 0 && n.to.version > 0:
			h.alive++
		case was.version > 0 && n.to.version == 0:
			h.alive--
		}
	}
}

// Revision is the newest: that of the last change, or up to where everything is compacted if that is higher.
func (s *Succession) Revision() int64 { return max(firstRevision, s.last.Main, s.compact) }

// Keys is the number of keys that exist.
func (s *Succession) Keys() int {
	alive := s.halves[0].alive + s.halves[1].alive
	invariant.Check(alive >= 0 && len(s.moves) == 0, "%d keys exist, %d rows are not judged", alive, len(s.moves))
	return alive
}
