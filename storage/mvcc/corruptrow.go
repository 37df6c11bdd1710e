package mvcc

import (
	"bytes"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// CorruptRow describes a row whose checksum is wrong. The row itself is the only record of its key, so the name may be corrupt too.
type CorruptRow struct {
	// Revision is 0, and Key is empty, if it is unreadable.
	Revision int64  `json:"revision"`
	Key      []byte `json:"key"`
	// Confirmed is set if the row fits the intact rows of Key. Otherwise it may be a change of any other key.
	Confirmed bool `json:"keyConfirmed"`
	// Dropped is set if Key is removed, because the row has its newest value or is an unconfirmed deletion.
	Dropped bool `json:"keyDropped"`
}

// storedRow is a row as the file has it, with the fields that can be read.
type storedRow struct {
	row
	rowKey, stored []byte
	kv             mvccpb.KeyValue // aliases stored
	intact         bool
}

func readStoredRow(rowKey, stored []byte) *storedRow {
	rev, _, keyErr := parseRevisionKey(rowKey)
	r := &storedRow{row: newRow(rev, 0, len(rowKey) == tombstoneBytes), rowKey: rowKey, stored: stored}
	content, sumErr := openRowValue(rowKey, stored)
	r.intact = keyErr == nil && sumErr == nil
	readLeadingFields(content, &r.kv)
	return r
}

// readLeadingFields reads the fields before the value, as far as they are well-formed. Unlike decodeFields, it ignores what follows.
func readLeadingFields(b []byte, kv *mvccpb.KeyValue) {
	skip := func(tag byte) (found bool) {
		b, found = bytes.CutPrefix(b, []byte{tag})
		return found
	}
	number := func() uint64 {
		v, n := protowire.ConsumeVarint(b)
		b = b[max(n, 0):]
		return v
	}
	if skip(compressedMark) {
		number()
		number()
	}
	if !skip(tagKey) {
		return
	}
	size := number()
	if size > uint64(len(b)) {
		return
	}
	key := b[:size]
	b = b[size:]
	// A corrupt length would make a part of the value, which may be secret, look like the key.
	if endsAtField := len(b) == 0 || b[0] == tagCreateRevision; !endsAtField {
		return
	}
	kv.Key = key
	if skip(tagCreateRevision) {
		kv.CreateRevision = int64(number())
	}
	if skip(tagModRevision) {
		kv.ModRevision = int64(number())
	}
	if skip(tagVersion) {
		kv.Version = int64(number())
	}
}

func (r *storedRow) clone() *storedRow {
	return readStoredRow(slices.Clone(r.rowKey), slices.Clone(r.stored))
}

// history is the history of the row's key, as far as the function continues needs it.
func (r *storedRow) history() *item {
	return &item{newest: r.row, created: r.kv.CreateRevision, version: r.kv.Version}
}

// suspectRow is a corrupt row, and the evidence about its key.
type suspectRow struct {
	*storedRow
	// fits and misfits say whether the intact rows confirm or contradict the name of its key.
	fits, misfits bool
	superseded    bool
	previous      *item // the last intact row of its key, or nil
}

// tryKeyOf takes the key of an intact row if that makes the checksum right. Otherwise a flipped bit in the name would drop the wrong key,
// and leave the right key with an older value.
func (s *suspectRow) tryKeyOf(r *storedRow) {
	distance := r.kv.Version - s.kv.Version
	adjacent := r.kv.CreateRevision == s.kv.CreateRevision && (distance == 1 || distance == -1)
	if plausible := len(r.kv.Key) == len(s.kv.Key) && (adjacent || s.tombstone()); !plausible {
		return
	}
	read := slices.Clone(s.kv.Key)
	copy(s.kv.Key, r.kv.Key) // changes s.stored
	if _, err := openRowValue(s.rowKey, s.stored); err != nil {
		copy(s.kv.Key, read)
		return
	}
	s.fits = true
}

// follows notes the previous intact row of the key.
func (s *suspectRow) follows(previous *item) {
	s.previous = previous
	switch {
	case !continues(previous, s.row, &s.kv):
		s.misfits = true
	case s.kv.Version > 1: // a deletion would fit any put, and a creation any deletion
		s.fits = true
	}
}

// precedes notes the next intact row of the key.
func (s *suspectRow) precedes(next *storedRow) {
	s.superseded = true
	fillsGap := !continues(s.previous, next.row, &next.kv)
	switch {
	case !continues(s.history(), next.row, &next.kv):
		s.misfits = true
	case next.kv.Version > 1, fillsGap:
		s.fits = true
	}
}

func (s *suspectRow) describe() CorruptRow {
	confirmed := s.fits && !s.misfits
	existed := s.previous != nil && s.previous.version > 0
	mayExist := !s.tombstone() || existed && !confirmed
	return CorruptRow{Revision: s.main, Key: s.kv.Key, Confirmed: confirmed, Dropped: mayExist && !s.superseded && len(s.kv.Key) > 0}
}
