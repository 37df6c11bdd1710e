package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
)

// Remains is what can be read of a corrupt log: a prefix, one or more gaps, and a tail after the last gap. By the Log Matching
// property, any member that has the entry Behind has the same log up to that entry, and can fill all gaps.
type Remains struct {
	// Damage is the first loss.
	Damage *CorruptError
	// Base and Entries are the log before the first gap, without the entries that a frame in the gap may have overwritten.
	// Base.Index is 0 if there is nothing before the gap.
	Base    Snapshot
	Entries []*raftpb.Entry
	// Commit is the highest index known to be committed, within Entries or Base. It is 0 if even Base may have been overwritten.
	Commit uint64
	// Behind is the entry that the last gap ends with, known only by index and term, and Tail the entries after it.
	Behind Snapshot
	Tail   []*raftpb.Entry
	// Lost are the frames with entries up to Behind that have a valid header and a damaged payload.
	Lost []LostFrame
	// Complete says that the log ended with Tail, or with Behind if Tail is empty. Otherwise the end of the log is unknown, and
	// Behind, Tail and Lost must not be used.
	Complete bool
}

// statedEnd is the end of the log according to the last segment header whose stated end the replayed log lacked.
type statedEnd struct {
	index, term uint64
	// final is set if that segment is the current one, was created without new entries, and has shown no frame but its boot copy.
	// Damage to its first Born bytes then hides no later end.
	final bool
}

// Salvage reads what is left of a log that Open refuses, and changes nothing. applied is as for Open.
func Salvage(f env.FS, dir string, cfg Config, applied uint64) (Remains, error) {
	cfg, err := cfg.validate()
	if err != nil {
		return Remains{}, fmt.Errorf("salvage log: %w", err)
	}
	d, err := readDirectory(f, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Remains{}, err
	}
	if len(d.numbers) == 0 {
		return Remains{Damage: &CorruptError{Segment: dir, Reason: "no WAL files are left"}}, nil
	}
	w := new(window)
	links, _, err := d.chain(f, dir, cfg, w)
	if err != nil {
		return Remains{}, err
	}
	r := newReplay()
	r.salvaged = new(Remains)
	if err := scanSegments(f, cfg, links, w, r, nil); err != nil {
		return Remains{}, err
	}
	return r.remains(applied), nil
}

// recordLoss keeps the first loss, and the prefix of the log that it does not affect.
func (m *Remains) recordLoss(loss *CorruptError, log *replayLog) {
	if m.Damage != nil {
		return
	}
	m.Damage = loss
	if loss.First <= log.base.Index {
		return // even the base may have been overwritten
	}
	m.Base, m.Entries = log.base, log.entries[:min(loss.First-1, log.lastIndex())-log.base.Index]
	// After a compaction, the base is the last entry of a removed segment. Its index is committed, but a frame in or after the gap may have
	// replaced that entry, unless an earlier frame shows it as committed.
	if m.Base.Index > 0 && m.Base.Index <= max(log.snap.Index, log.hint) {
		m.Commit = min(log.commit(), loss.First-1)
	}
}

// remains ends a salvage. The end of the log is known unless corruption reaches the end of the WAL or the state is ahead of it.
func (r *replay) remains(applied uint64) Remains {
	complete := len(r.segments) > 0
	if r.integrity.state == provenCorrupt {
		complete = complete && r.statedEnd.final && !r.integrity.damage.openEnded
		_, loss := r.onEnd(0)
		r.skipGap(loss, r.statedEnd.index, r.statedEnd.term)
	}
	if _, loss := r.onEnd(applied); loss != nil {
		complete = false
		r.salvaged.recordLoss(loss, &r.log)
	}
	m := *r.salvaged
	m.Behind, m.Tail, m.Lost, m.Complete = r.log.base, r.log.entries, r.lostFrames.confirmed, complete
	return m
}

// Rebuild replaces a log, durably and in one step, by one that starts after base and holds entries: of a crash on the way
// nothing is left but the old log. Open it afterwards. The error matches env.ErrNoSpace if there was no room.
func Rebuild(f env.FS, dir string, cfg Config, base Snapshot, entries []*raftpb.Entry, commit uint64) error {
	cfg, err := cfg.validate()
	if err := errors.Join(err, checkOrder(base.Index+1, base.Term, entries)); err != nil {
		return fmt.Errorf("rebuild log: %w", err)
	}
	if err := errors.Join(f.MkdirAll(dir), f.SyncDir(path.Dir(dir))); err != nil {
		return fmt.Errorf("rebuild log: %w", err)
	}
	d, err := readDirectory(f, dir)
	if err != nil {
		return err
	}
	number := d.newest() + 1
	// After a power cut under the first release a prepared file may hold frames, and nothing covers them here.
	if err := f.Remove(path.Join(dir, nextName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("rebuild log: %w", err)
	}
	if err := sweep(f, dir, d.spares, nil); err != nil {
		return fmt.Errorf("rebuild log: %w", err)
	}
	h, first := rebirth(number, base, entries, commit)
	born, err := makeSegment(f, dir, cfg, h, first)
	if err != nil {
		return fmt.Errorf("rebuild log: %w", err)
	}
	return born.file.Close()
}

// rebirth is what a segment begins with that takes the place of all others. It has no predecessor: whatever is older has no
// place in the chain, and goes with the next Open.
func rebirth(number uint64, base Snapshot, entries []*raftpb.Entry, commit uint64) (segmentHeader, *firstFrame) {
	h := segmentHeader{number: number, lastIndex: base.Index, lastTerm: base.Term, snap: base}
	if len(entries) == 0 {
		return h, nil
	}
	return h, &firstFrame{
		frameHeader: frameHeader{kind: kindEntries, seq: 1, first: base.Index + 1, prevTerm: base.Term, commit: commit},
		record:      Record{Entries: entries},
	}
}
