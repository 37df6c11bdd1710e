package etcddir

import (
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// raftLog is a sparse index of the WAL. Entries stay on disk, except for the membership changes.
type raftLog struct {
	files               []*walFile
	clusterID, memberID uint64
	// term and commit come from the last hard state.
	term, commit uint64
	// runs are sorted by index. There is a gap between two runs if the member received a snapshot in place of the entries.
	runs []run
	// extendable says that the last entry in the files so far is the last entry of the last run.
	extendable bool
	changes    []entry
	// snapshots are sorted by index after finish.
	snapshots []snapshot
	// tornTail is the frame at which the last file ends, if that frame is incomplete.
	tornTail *badFrame
}

// run is a sequence of entries with consecutive indexes and one term, which follow each other in one file.
type run struct {
	start             cursor
	term, first, last uint64
	bytes             int64
}

// runBytes is the size at which a run ends. It bounds the reading that is needed to find one entry.
const runBytes = 1 << 20

type entry struct {
	Position
	kind raftpb.EntryType
	data []byte
}

// snapshot is a snapshot record of the WAL. etcd 3.4 leaves conf nil.
type snapshot struct {
	Position
	conf *raftpb.ConfState
}

// parseEntry decodes a raftpb.Entry without copying its data.
func parseEntry(b []byte) (e entry, ok bool) {
	valid := true
	ok = eachField(b, func(number protowire.Number, value uint64, data []byte) {
		switch number {
		case 1:
			e.kind, valid = raftpb.EntryType(value), valid && value <= uint64(raftpb.EntryConfChangeV2)
		case 2:
			e.Term = value
		case 3:
			e.Index = value
		case 4:
			e.data = data
		}
	})
	return e, ok && valid && e.Term > 0 && e.Index > 0 && e.Index < math.MaxInt64
}

// append adds an entry, which replaces all entries from its index on.
func (l *raftLog) append(e entry, at cursor, size int) {
	l.truncate(e.Index)
	if !l.extendable || !l.runs[len(l.runs)-1].accepts(e, at) {
		l.runs = append(l.runs, run{start: at, term: e.Term, first: e.Index})
	}
	r := &l.runs[len(l.runs)-1]
	r.last, r.bytes, l.extendable = e.Index, r.bytes+int64(size), true
	if e.kind != raftpb.EntryNormal {
		e.data = bytes.Clone(e.data)
		l.changes = append(l.changes, e)
	}
}

func (r *run) accepts(e entry, at cursor) bool {
	return e.Index == r.last+1 && e.Term == r.term && at.file == r.start.file && r.bytes < runBytes
}

// truncate removes the entries from an index on.
func (l *raftLog) truncate(index uint64) {
	for len(l.runs) > 0 && l.runs[len(l.runs)-1].last >= index {
		l.extendable = false
		if r := &l.runs[len(l.runs)-1]; r.first < index {
			r.last = index - 1
		} else {
			l.runs = l.runs[:len(l.runs)-1]
		}
	}
	for len(l.changes) > 0 && l.changes[len(l.changes)-1].Index >= index {
		l.changes = l.changes[:len(l.changes)-1]
	}
}

// finish checks that no committed entry is missing at the end of the log. applied is the database's consistent index.
func (l *raftLog) finish(applied uint64) error {
	// etcd records a snapshot from the leader before the hard state that commits it. After a crash in between, it ignores the snapshot.
	committed := max(l.commit, applied)
	l.snapshots = slices.DeleteFunc(l.snapshots, func(s snapshot) bool { return s.Index > committed })
	slices.SortStableFunc(l.snapshots, func(a, b snapshot) int { return cmp.Compare(a.Index, b.Index) })
	switch last := l.last().Index; {
	case l.tornTail != nil && last < committed:
		return corrupt("%v, and the committed entries %d to %d are lost", l.tornTail, last+1, committed)
	case last < l.commit:
		return corrupt("the WAL ends at entry %d, but entry %d is committed", last, l.commit)
	}
	return nil
}

func (l *raftLog) lastSnapshot() Position {
	if len(l.snapshots) == 0 {
		return Position{}
	}
	return l.snapshots[len(l.snapshots)-1].Position
}

func (l *raftLog) last() Position {
	last := l.lastSnapshot()
	if n := len(l.runs); n > 0 && l.runs[n-1].last > last.Index {
		return Position{l.runs[n-1].term, l.runs[n-1].last}
	}
	return last
}

// onlyRestored reports whether the log is as a snapshot restore writes it: one membership change for each member, and a snapshot of them.
func (l *raftLog) onlyRestored() bool {
	last := l.last()
	return last.Term == 1 && last == l.lastSnapshot() && uint64(len(l.changes)) == last.Index
}

// runsFrom returns the runs that have entries at or after an index.
func (l *raftLog) runsFrom(index uint64) []run {
	at, _ := slices.BinarySearchFunc(l.runs, index, func(r run, index uint64) int { return cmp.Compare(r.last, index) })
	return l.runs[at:]
}

// runOf returns the run with an entry, or nil.
func (l *raftLog) runOf(index uint64) *run {
	if runs := l.runsFrom(index); len(runs) > 0 && runs[0].first <= index {
		return &runs[0]
	}
	return nil
}

// termAt returns the term of an entry that is in the log or is the last entry of a snapshot.
func (l *raftLog) termAt(index uint64) (term uint64, ok bool) {
	if r := l.runOf(index); r != nil {
		return r.term, true
	}
	for _, s := range l.snapshots {
		if s.Index == index {
			return s.Term, true
		}
	}
	return 0, index == 0
}

// firstMissing returns the first entry after an index that the log lacks, or 0 if it is complete up to its end.
func (l *raftLog) firstMissing(after uint64) uint64 {
	next := after + 1
	for _, r := range l.runsFrom(next) {
		if r.first > next {
			return next
		}
		next = r.last + 1
	}
	if next <= l.last().Index {
		return next
	}
	return 0
}

// bytesAfter returns an upper bound for the size of the entries after an index.
func (l *raftLog) bytesAfter(index uint64) (size int64) {
	for _, r := range l.runsFrom(index + 1) {
		size += r.bytes
	}
	return size
}

// each reads the entries in [from, to] that the log has. An entry's data is valid until visit returns.
func (l *raftLog) each(from, to uint64, visit func(entry) error) error {
	for _, r := range l.runsFrom(from) {
		if r.first > to {
			break
		}
		frames := newFrameReader(r.start)
		for index := r.first; index <= min(r.last, to); index++ {
			e, err := frames.nextEntry(Position{r.term, index})
			if err == nil && index >= from {
				err = visit(e)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// nextEntry reads the next entry, which the scan has found to be at want.
func (r *frameReader) nextEntry(want Position) (entry, error) {
	for {
		rec, err := r.next()
		switch {
		case err == nil && rec.kind != recordEntry:
			continue
		case err == nil:
			if e, ok := parseEntry(rec.data); ok && e.Position == want {
				return e, nil
			}
		case !errors.Is(err, io.EOF) && !errors.As(err, new(*badFrame)):
			return entry{}, err
		}
		return entry{}, corrupt("entry %d in WAL file %s has changed since it was first read", want.Index, r.file.name)
	}
}

// checksum returns the checksum of an entry's type and data, which is never 0. It returns 0 if the log lacks the entry.
func (l *raftLog) checksum(index uint64) (sum uint32, err error) {
	err = l.each(index, index, func(e entry) error {
		sum = max(1, crc32.Update(uint32(e.kind), castagnoli, e.data))
		return nil
	})
	return sum, err
}

func (l *raftLog) close() error {
	var errs []error
	for _, f := range l.files {
		errs = append(errs, f.data.Close())
	}
	return errors.Join(errs...)
}
