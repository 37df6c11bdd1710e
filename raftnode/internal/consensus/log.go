package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// durableLog is raft's view of what is durable: the entries that the wal lane reported written, held in memory from the
// compaction point on. Entries enter only after their fsync (raft reads them as soon as the append's response is
// stepped), so this is never ahead of the disk.
type durableLog struct {
	term, vote uint64
	// commit is the end of the committed prefix. It advances in the order of the writes, so it never covers an entry that raft has replaced.
	commit uint64
	// conf is raft's configuration, and confAt the index up to which it has all changes.
	conf   *raftpb.ConfState
	confAt uint64

	// base is the entry before entries[0]: compacted away or covered by a snapshot.
	baseIndex, baseTerm uint64
	entries             []*raftpb.Entry
	// offsets has, for each entry, the total size of all entries before it. end is the same for the next entry.
	offsets []uint64
	end     uint64
}

var _ raft.Storage = (*durableLog)(nil)

func (l *durableLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return &raftpb.HardState{Term: new(l.term), Vote: new(l.vote), Commit: new(l.commit)}, proto.CloneOf(l.conf), nil
}

func (l *durableLog) first() uint64 { return l.baseIndex + 1 }
func (l *durableLog) last() uint64  { return l.baseIndex + uint64(len(l.entries)) }

func (l *durableLog) FirstIndex() (uint64, error) { return l.first(), nil }
func (l *durableLog) LastIndex() (uint64, error)  { return l.last(), nil }

// Snapshot describes the oldest state that the log continues. A follower gets a newer one; see snapshotSender.offer.
func (l *durableLog) Snapshot() (*raftpb.Snapshot, error) {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(l.baseIndex), Term: new(l.baseTerm)}}, nil
}

func (l *durableLog) Term(i uint64) (uint64, error) {
	switch {
	case i < l.baseIndex:
		return 0, raft.ErrCompacted
	case i == l.baseIndex:
		return l.baseTerm, nil
	case i > l.last():
		return 0, raft.ErrUnavailable
	}
	return l.entries[i-l.first()].GetTerm(), nil
}

// idAt identifies an entry that the log has, or its base.
func (l *durableLog) idAt(i uint64) EntryID {
	term, err := l.Term(i)
	if err != nil { // the arguments of Check would allocate on every call
		invariant.Check(false, "term of index %d of a log of (%d, %d]", i, l.baseIndex, l.last())
	}
	return EntryID{Index: i, Term: term}
}

func (l *durableLog) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if lo < l.first() {
		return nil, raft.ErrCompacted
	}
	if hi > l.last()+1 {
		return nil, raft.ErrUnavailable
	}
	return slices.Clip(LimitSize(l.entries[lo-l.first():hi-l.first()], maxSize)), nil // clipped, so that an append by the caller copies
}

// LimitSize returns the longest prefix of entries that fits into the given number of bytes, but at least one entry.
func LimitSize(entries []*raftpb.Entry, bytes uint64) []*raftpb.Entry {
	size := uint64(0)
	for i, e := range entries {
		if size += entrySize(e); size > bytes && i > 0 {
			return entries[:i]
		}
	}
	return entries
}

func (l *durableLog) offsetAfter(index uint64) uint64 {
	if index = max(index, l.baseIndex); index < l.last() {
		return l.offsets[index-l.baseIndex]
	}
	return l.end
}

// append publishes entries that are durable, replacing everything from the first one's index on.
func (l *durableLog) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	at := entries[0].GetIndex()
	invariant.Check(at > l.baseIndex && at <= l.last()+1, "append at index %d to a log of (%d, %d]", at, l.baseIndex, l.last())
	keep := at - l.first()
	l.end, l.offsets = l.offsetAfter(at-1), l.offsets[:keep]
	for _, e := range entries {
		l.offsets = append(l.offsets, l.end)
		l.end += entrySize(e)
	}
	if keep < uint64(len(l.entries)) {
		// Slices handed out by Entries share the array: never write into it.
		l.entries = append(l.entries[:keep:keep], entries...)
		return
	}
	l.entries = append(l.entries, entries...)
}

// compact drops the entries up to and including index.
func (l *durableLog) compact(index uint64) {
	if index <= l.baseIndex {
		return
	}
	term := l.idAt(index).Term
	n := index - l.baseIndex
	l.offsets = slices.Clone(l.offsets[n:])
	l.entries = append([]*raftpb.Entry(nil), l.entries[n:]...) // copied, so that the dropped ones can be collected
	l.baseIndex, l.baseTerm = index, term
}

// reset restarts the log after a snapshot.
func (l *durableLog) reset(base wal.Snapshot) {
	l.baseIndex, l.baseTerm, l.entries, l.offsets = base.Index, base.Term, nil, nil
	if base.ConfState != nil && base.Index >= l.confAt {
		l.reconfigure(base.Index, base.ConfState)
	}
}

func (l *durableLog) reconfigure(index uint64, conf *raftpb.ConfState) {
	l.conf, l.confAt = conf, index
}

// settledBefore is the index of the last but one change of members in the log, 0 if there is none. It is committed, whatever the hints say:
// the last one was proposed after it was applied. A node that did not know that might stand for election with members of two changes ago.
func (l *durableLog) settledBefore() uint64 {
	changes := 0
	for i := len(l.entries) - 1; i >= 0; i-- {
		if l.entries[i].GetType() != raftpb.EntryConfChange {
			continue
		}
		if changes++; changes == 2 {
			return l.entries[i].GetIndex()
		}
	}
	return 0
}

// store publishes a batch that is durable.
func (l *durableLog) store(b *Batch) {
	invariant.Check(len(b.Entries) == 0 || b.Entries[0].GetIndex() > l.commit, "a write replaces a committed entry")
	if Newer(b.Term, b.Vote, l.term, l.vote) {
		l.term, l.vote = b.Term, b.Vote
	}
	if b.Reset != nil {
		l.reset(*b.Reset)
	}
	l.append(b.Entries)
	l.commit = max(l.commit, b.Commit)
}

// entrySize is the memory that counts for bounds: the payload and a fixed allowance for the rest.
func entrySize(e *raftpb.Entry) uint64 { return uint64(len(e.GetData())) + 64 }
