package mvcc

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// Event is one change: one row of the store.
type Event struct {
	Rev Revision
	// KV is the pair put; of a deleted one it holds the key and the revision of the deletion. It is shared and must not be
	// modified.
	KV     *mvccpb.KeyValue
	Delete bool
	// PrevLease is the lease of the pair that this change replaced or deleted, 0 for none. It is known only to who makes
	// the change: no row holds it.
	PrevLease int64

	// packed is set only inside the overlay. The element then stands for consecutive deletions, the first at Rev, and has no KV.
	packed *packedDeletions
}

const (
	// unpackedChanges is how many changes a revision has before its further deletions are packed.
	unpackedChanges = 128
	// packBytes is the size of a block of packed deletions.
	packBytes = 64 << 10
)

// packedDeletions holds deletions in 8 bytes each beside the key, where an Event with its KeyValue takes 176. A request of a few bytes can
// delete millions of keys.
//
// Each deletion is a uvarint, the XOR of its PrevLease and the preceding one, followed by the value of its row as bbolt stores it. So a
// flush and the list of past rows use the block without copying from it.
type packedDeletions struct {
	block          []byte
	rows, rowBytes int
	lastLease      int64
	rowKey         [tombstoneBytes]byte // scratch space for add
}

// fits reports whether the block can take the deletion of a key.
func (p *packedDeletions) fits(key string) bool {
	return len(p.block)+len(key)+2*binary.MaxVarintLen64+checksumBytes <= cap(p.block)
}

// add appends the deletion of a key, and returns the size of its row.
func (p *packedDeletions) add(rev Revision, key string, prevLease int64) (rowBytes int) {
	p.block = binary.AppendUvarint(p.block, uint64(prevLease^p.lastLease))
	p.lastLease = prevLease
	start := len(p.block)
	p.block = protowire.AppendString(append(p.block, tagKey), key)
	p.block = appendChecksum(p.block, appendRevisionKey(p.rowKey[:0], rev, true), start)
	rowBytes = tombstoneBytes + len(p.block) - start
	p.rows++
	p.rowBytes += rowBytes
	return rowBytes
}

// shrink releases the unused part of the block, if that is worth a copy.
func (p *packedDeletions) shrink() {
	if len(p.block) < cap(p.block)-cap(p.block)/16 {
		p.block = bytes.Clone(p.block)
	}
}

// deletions yields the events of a packed element, each with the stored value of its row. The event and its KV are reused.
func (e *Event) deletions(yield func(d *Event, value []byte) bool) {
	d := &Event{Rev: e.Rev, KV: &mvccpb.KeyValue{ModRevision: e.Rev.Main}, Delete: true}
	for rest := e.packed.block; len(rest) > 0; d.Rev.Sub++ {
		lease, n := binary.Uvarint(rest)
		d.PrevLease ^= int64(lease)
		rest = rest[n:]
		size, n := binary.Uvarint(rest[1:])
		keyEnd := 1 + n + int(size)
		end := keyEnd + checksumBytes
		d.KV.Key = rest[1+n : keyEnd : keyEnd]
		if !yield(d, rest[:end:end]) {
			return
		}
		rest = rest[end:]
	}
}

// packedRowsExcept returns the keys and values of the rows of a packed element without the omitted rows, and their total size. The key is
// reused.
func (e *Event) packedRowsExcept(omitted sortedRows) (rows iter.Seq2[[]byte, []byte], bytes int) {
	return func(yield func(key, value []byte) bool) {
		key, omitted := make([]byte, 0, tombstoneBytes), omitted
		for d, value := range e.deletions {
			if len(omitted) > 0 && omitted[0].revision() == d.Rev {
				omitted = omitted[1:]
			} else if !yield(appendRevisionKey(key, d.Rev, true), value) {
				return
			}
		}
	}, e.rowBytes() - int(sizeOfRows(omitted))
}

// rows is the number of changes that an element of the overlay stands for.
func (e *Event) rows() int {
	if e.packed != nil {
		return e.packed.rows
	}
	return 1
}

// each yields the events in a part of the overlay. An event is valid until the next one, and clone keeps it. Its key stays valid.
func each(overlay []Event) iter.Seq[*Event] {
	return func(yield func(*Event) bool) {
		for i := range overlay {
			e := &overlay[i]
			if e.packed == nil {
				if !yield(e) {
					return
				}
				continue
			}
			for d := range e.deletions {
				if !yield(d) {
					return
				}
			}
		}
	}
}

// clone returns a copy of an event that each has yielded.
func (e *Event) clone() Event {
	c := *e
	if e.Delete {
		c.KV = &mvccpb.KeyValue{Key: e.KV.Key, ModRevision: e.Rev.Main}
	}
	return c
}

// unpack returns the events in a part of the overlay: the part itself if nothing in it is packed.
func unpack(overlay []Event) []Event {
	if !slices.ContainsFunc(overlay, func(e Event) bool { return e.packed != nil }) {
		return overlay
	}
	rows := 0
	for i := range overlay {
		rows += overlay[i].rows()
	}
	events := make([]Event, 0, rows)
	for e := range each(overlay) {
		events = append(events, e.clone())
	}
	return events
}
