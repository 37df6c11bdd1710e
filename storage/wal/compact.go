package wal

import "fmt"

// Compact removes the segments that hold only entries up to index, which must be durable elsewhere. It never removes
// the current segment, so some of those entries usually stay. Each removal is durable before the next (W5). Some of the files
// are kept as spares.
func (l *Log) Compact(index uint64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if index > l.terms.last {
		return l.fail(fmt.Errorf("compact log up to index %d: it ends at %d", index, l.terms.last))
	}
	for len(l.segments) > 1 && l.segments[0].last <= index {
		name := segmentName(l.dir, l.segments[0].number)
		if err := l.retire(name, l.segments[0].reusable); err != nil {
			return l.fail(fmt.Errorf("remove log segment: %w", err))
		}
		if err := l.fs.SyncDir(l.dir); err != nil {
			return l.fail(fmt.Errorf("sync log directory after removing %s: %w", name, err))
		}
		l.segments = l.segments[1:]
	}
	if index > l.terms.base {
		l.terms.compact(index)
	}
	return nil
}

// WantsNext says, once for each segment, that it is time for PrepareSegment: half of the segment is used, or a sixteenth of a short one.
// So a log that is hardly written takes no whole segment. It does not say so while there is a spare.
func (l *Log) WantsNext() bool {
	provided := l.wanted || len(l.spares) > 0
	threshold := l.size / 2
	if l.size < l.cfg.SegmentBytes {
		threshold = l.size / 16 // the rest must last while a whole segment is filled with zeros
	}
	if provided || l.off < threshold || l.AwaitsSpace() {
		return false
	}
	l.wanted = true
	return true
}
