package wal

import "go.etcd.io/raft/v3/raftpb"

// replayLog is the Raft log that results from the valid frames read so far. It knows nothing about damage.
//
// Invariants: snap.Index <= base.Index <= lastIndex(), and unless termsOnly is set, entries holds exactly (base.Index, lastIndex()].
type replayLog struct {
	snap      Snapshot // where the log last started: its creation, or the last reset
	base      Snapshot // the position before the first entry; after snap if segments were compacted
	terms     terms    // of base and all entries
	entries   []*raftpb.Entry
	termsOnly bool   // entries are not kept, because a Scrub only validates
	hint      uint64 // the highest commit index in any valid frame

	// The last frame with content, which the next boot copies (W4). tailKind is 0 until such a frame is read.
	tailKind  frameKind
	tailFirst uint64
}

func (l *replayLog) lastIndex() uint64 { return l.terms.last }

func (l *replayLog) lastTerm() uint64 { return l.terms.lastTerm() }

// commit returns the highest index in the log that is known to be committed. The base always is.
func (l *replayLog) commit() uint64 { return max(l.base.Index, min(l.hint, l.lastIndex())) }

// has reports whether an entry of the log, or its base, has this index and term.
func (l *replayLog) has(index, term uint64) bool {
	t, ok := l.terms.at(index)
	return ok && t == term
}

// attaches reports whether the log has everything that preceded the frame when it was written. This is Raft's consistency check for
// AppendEntries, with two exceptions. A reset depends on nothing before it. And a frame in the oldest segment may overwrite the end of
// a segment that has since been compacted: it then attaches below the base, where no term is left to compare, but never below snap.
func (l *replayLog) attaches(h frameHeader) bool {
	prev := h.first - 1
	return h.kind == kindReset || l.has(prev, h.prevTerm) || l.snap.Index <= prev && prev < l.base.Index
}

// apply applies a valid frame that attaches. conf is the ConfState of a reset. A seal also truncates the log, to the end that it states.
func (l *replayLog) apply(h frameHeader, entries []*raftpb.Entry, conf *raftpb.ConfState) {
	l.hint = max(l.hint, h.commit)
	if h.kind == kindReset {
		l.snap = Snapshot{Index: h.first - 1, Term: h.prevTerm, ConfState: conf}
		l.startAfter(l.snap)
	} else {
		l.truncate(h.first-1, h.prevTerm)
	}
	if !h.content() {
		return
	}
	for _, e := range entries {
		l.terms.push(e.GetIndex(), e.GetTerm())
	}
	if !l.termsOnly {
		l.entries = append(l.entries, entries...)
	}
	l.tailKind, l.tailFirst = h.kind, h.first
}

// truncate makes (index, term) the last entry. index is in [snap.Index, lastIndex()].
func (l *replayLog) truncate(index, term uint64) {
	if index < l.base.Index {
		l.startAfter(l.position(index, term))
	}
	l.terms.truncate(index)
	if !l.termsOnly {
		l.entries = l.entries[:index-l.base.Index]
	}
	if index < l.tailFirst && l.tailKind != kindReset {
		l.tailKind, l.tailFirst = 0, 0 // none of its entries is left
	}
}

// startAfter empties the log and gives it a new base.
func (l *replayLog) startAfter(base Snapshot) {
	l.base, l.terms, l.entries = base, newTerms(base.Index, base.Term), nil
}

// position returns (index, term) as a base. Only at the index of snap is the ConfState known.
func (l *replayLog) position(index, term uint64) Snapshot {
	if index == l.snap.Index {
		return l.snap
	}
	return Snapshot{Index: index, Term: term}
}

// copyOfTail returns the last frame with content under a new sequence number, or nil if no frame has content.
func (l *replayLog) copyOfTail(seq uint64) *firstFrame {
	if l.tailKind == 0 {
		return nil
	}
	prev := l.tailFirst - 1
	prevTerm, _ := l.terms.at(prev)
	c := &firstFrame{
		frameHeader: frameHeader{kind: l.tailKind, seq: seq, first: l.tailFirst, prevTerm: prevTerm, commit: l.hint},
		record:      Record{Entries: append([]*raftpb.Entry(nil), l.entries[prev-l.base.Index:]...)},
	}
	if c.kind == kindReset {
		c.record.Reset = new(l.snap)
	}
	return c
}
