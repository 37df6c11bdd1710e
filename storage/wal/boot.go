package wal

import (
	"errors"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/invariant"
)

// bootPlan describes the segment to which this process appends, with the boot copy as its first frame (W4).
type bootPlan struct {
	header segmentHeader
	first  *firstFrame
	// replacesLast is set if the last segment has no content other than its own boot copy. The new one then takes over its predecessor, so
	// that a crash loop does not fill the disk.
	replacesLast bool
	torn         bool // the last segment ends in a torn write

	// The files to remove afterwards.
	litter   []string
	replaced []uint64
}

func (l *Reading) planBoot() *bootPlan {
	r, last := l.replay, &l.links[len(l.links)-1]
	h := segmentHeader{
		number:    l.directory.newest() + 1,
		prev:      last.number,
		lastSeq:   r.seq,
		chain:     r.chain,
		lastIndex: r.log.lastIndex(),
		lastTerm:  r.log.lastTerm(),
		snap:      r.log.snap,
	}
	replaced := slices.Clone(l.replaced)
	if !last.added {
		old := last.header
		h.prev, h.lastSeq, h.chain, h.lastIndex, h.lastTerm = old.prev, old.lastSeq, old.chain, old.lastIndex, old.lastTerm
		replaced = append(replaced, last.number)
	}
	first := r.log.copyOfTail(h.lastSeq + 1)
	h.bootCopy = first != nil
	return &bootPlan{
		header: h, first: first, replacesLast: !last.added, torn: r.integrity.state != intact, litter: l.directory.litter, replaced: replaced,
	}
}

// AwaitsSpace reports whether a log from [Reading.OpenWithoutSpace] still has no segment to append to.
func (l *Log) AwaitsSpace() bool { return l.pending != nil }

// prepareWrite returns an error unless the log can be written. It creates the boot's segment if that is still missing.
func (l *Log) prepareWrite() error {
	if err := l.usable(); err != nil || !l.AwaitsSpace() {
		return err
	}
	return l.boot()
}

// boot carries out the pending plan. After env.ErrNoSpace the plan is still pending.
func (l *Log) boot() error {
	invariant.Check(l.file == nil && l.written == 0, "the WAL was written before the segment of this start was created")
	p, short := l.pending, l.cfg
	short.SegmentBytes = min(short.SegmentBytes, unpreparedBytes) // on a full disk, a start makes do with less than a roll
	born, err := makeSegment(l.fs, l.dir, short, p.header, p.first)
	if errors.Is(err, env.ErrNoSpace) {
		return err
	}
	if err != nil {
		return l.fail(err)
	}
	if p.replacesLast {
		l.segments = l.segments[:len(l.segments)-1]
	}
	l.use(p.header.number, born)
	l.pending, l.seq, l.sealed = nil, p.header.lastSeq, p.first == nil
	if p.first != nil {
		l.seq = p.first.seq
		l.segments[len(l.segments)-1].last = l.terms.last
	}
	if err := errors.Join(l.markNewest(), sweep(l.fs, l.dir, p.litter, p.replaced)); err != nil {
		return l.fail(err)
	}
	return nil
}
