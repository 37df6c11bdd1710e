package wal

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
)

// segment is a segment file whose header has been read.
type segment struct {
	number uint64
	name   string
	header segmentHeader
	start  int64 // the offset of the first frame
	added  bool  // set by the replay if the segment has content other than a boot copy
	end    int64 // the offset after the last frame; 0 unless the scan has ended there without damage

	framesEnd    int64 // the offset after the last frame with a valid header
	createdBytes int64 // the size according to the marker; 0 if it is unknown
}

func (s *segment) isBootCopy(h frameHeader) bool {
	return s.header.bootCopy && h.seq == s.header.lastSeq+1
}

// bound is the last frame of a segment, as the header of the next segment states it. The boot that created the next segment has
// discarded any later frames, so they are not read.
type bound struct {
	lastSeq uint64
	known   bool // false if no valid segment header follows
}

func (b bound) reached(seq uint64) bool { return b.known && seq >= b.lastSeq }

func (b bound) excludes(seq uint64) bool { return b.known && seq > b.lastSeq }

// scanner finds the frames and the damage in one segment, and reports them to a replay as events.
type scanner struct {
	r   *replay
	w   *window
	seg *segment
	crc segmentCRC
	end bound
	off int64 // where the next frame should start
}

// scanSegments replays a chain of segments. progress, unless nil, is called with the size of each segment that has been read.
func scanSegments(f env.FS, cfg Config, links []link, w *window, r *replay, progress func(bytes int64)) error {
	for i := range links {
		s, err := startSegment(cfg, links, i, w, r)
		if err == nil && s != nil {
			err = s.scanFile(f, progress)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startSegment reports the header of links[i] to r, and returns a scanner for its frames, or nil if the link is broken.
func startSegment(cfg Config, links []link, i int, w *window, r *replay) (*scanner, error) {
	var end bound
	var lastIndex uint64
	if i+1 < len(links) && links[i+1].broken == "" {
		next := &links[i+1].header
		end, lastIndex = bound{lastSeq: next.lastSeq, known: true}, next.lastIndex
	}
	l := &links[i]
	if l.broken != "" {
		return nil, r.onBadSegment(l, i == 0, lastIndex)
	}
	if err := r.onSegment(&l.segment); err != nil {
		return nil, err
	}
	return &scanner{r: r, w: w, seg: &l.segment, crc: newSegmentCRC(cfg.Seed, l.number), end: end, off: l.start}, nil
}

func (s *scanner) scanFile(f env.FS, progress func(bytes int64)) error {
	file, err := f.OpenDirect(s.seg.name)
	if err != nil {
		return fmt.Errorf("open log segment: %w", err)
	}
	err = s.w.open(file)
	for more := true; more && err == nil; {
		more, err = s.next()
	}
	if progress != nil {
		progress(s.w.size)
	}
	return errors.Join(err, file.Close())
}

// next reads one frame, and reports whether there was one. If the successor of the previous frame is not where it should be, next
// resynchronizes at the next valid frame header.
func (s *scanner) next() (more bool, err error) {
	if s.end.reached(s.r.seq) {
		s.seg.end = max(s.off, s.seg.header.born)
		return false, nil
	}
	h, ok, err := s.headerAt(s.off)
	if err != nil {
		return false, err
	}
	if !ok || h.seq != s.r.seq+1 || h.prevCRC != s.r.chain {
		g, err := s.search(s.off)
		if err != nil {
			return false, err
		}
		if !s.atCleanEnd(g) {
			s.reportGap(g)
		} else {
			s.seg.end = s.off
			s.reportShortFile()
		}
		if !g.found {
			s.off = s.w.size
			return false, nil
		}
		s.off, h = g.at, g.header
	}
	if err := s.r.onHeader(h, s.off); err != nil {
		return false, err
	}
	if err := s.readPayload(h); err != nil {
		return false, err
	}
	s.off += h.size()
	s.seg.framesEnd = s.off
	return true, nil
}

// headerAt decodes the header at off, if there is one and its frame ends inside the file.
func (s *scanner) headerAt(off int64) (frameHeader, bool, error) {
	b, err := s.w.peek(off, frameHeaderSize)
	if err != nil {
		return frameHeader{}, false, fmt.Errorf("read %s at offset %d: %w", s.seg.name, off, err)
	}
	h, ok := decodeFrameHeader(b, s.crc.at(off))
	return h, ok && off+h.size() <= s.w.size, nil
}

// readPayload reads and reports the payload of the frame at s.off.
func (s *scanner) readPayload(h frameHeader) error {
	p := make([]byte, h.payload) // the entries keep it
	if err := s.w.copy(p, s.off+frameHeaderSize); err != nil {
		return fmt.Errorf("read %s at offset %d: %w", s.seg.name, s.off+frameHeaderSize, err)
	}
	crc := s.crc.at(s.off)
	entries, conf, err := decodePayload(p, crc, h)
	if err == nil {
		s.r.onPayload(h, entries, conf)
		return nil
	}
	d := s.damage(s.off, s.off+h.size(), fmt.Sprintf("%s at offset %d: %v", h, s.off, err))
	d.first, d.last = h.first, h.last()
	if h.kind == kindReset {
		d.first-- // the snapshot itself
	}
	if s.r.hasOriginal(s.off) {
		s.r.onBadCopy(d)
	} else {
		s.r.onBadPayload(h, d, crc)
	}
	return nil
}

// atCleanEnd reports whether the WAL ends at s.off without damage. g describes the rest of the segment: zeros at s.off alone are no
// evidence, because a disk can lose a sector.
func (s *scanner) atCleanEnd(g gap) bool {
	switch h := &s.seg.header; {
	case g.found || s.end.known || s.off < h.born:
		return false
	case s.truncated() && s.off+frameHeaderSize > s.w.size: // another frame may have followed
		return false
	case !g.dirty:
		return true
	default: // only the old content of a reused file may follow, after an end marker
		hasEndMarker := h.reused && g.dirtyFrom >= s.off+endMarkerSize
		return hasEndMarker && s.r.integrity.state == intact && !s.w.unreadable(s.off, s.w.size)
	}
}

// truncated reports whether the file is shorter than it was created, which no crash causes (W7).
func (s *scanner) truncated() bool { return s.w.size < s.seg.createdBytes }

func (s *scanner) describeTruncation() string {
	return fmt.Sprintf("the file was truncated from %d to %d bytes", s.seg.createdBytes, s.w.size)
}

// reportShortFile reports a truncation that has removed only unused space.
func (s *scanner) reportShortFile() {
	if s.truncated() {
		s.r.onLostSpace(damage{segment: s.seg.name, what: s.describeTruncation() + ", after the end of the WAL"})
	}
}

// reportGap reports the damage from s.off to the next valid frame header, or to the end of the file.
func (s *scanner) reportGap(g gap) {
	what, to := fmt.Sprintf("frame %d should be at offset %d", s.r.seq+1, s.off), g.at
	switch seq := g.header.seq; {
	case !g.found && g.dirty:
		what, to = what+" and is damaged", s.w.size
	case !g.found:
		what, to = what+", nothing is there", s.w.size
	case g.at > s.off:
		what = fmt.Sprintf("%s, the next intact one is frame %d at offset %d", what, seq, g.at)
	case seq != s.r.seq+1:
		what = fmt.Sprintf("%s, frame %d is there", what, seq)
	default:
		what = fmt.Sprintf("frame %d at offset %d follows another frame %d than the one before it", seq, s.off, s.r.seq)
	}
	born := s.seg.header.born
	d := s.damage(s.off, to, what)
	d.unknownFrames, d.openEnded = true, !g.found && (g.dirtyTo >= born || s.truncated())
	if !s.r.hasOriginal(s.off) {
		s.r.onBadHeader(d)
		return
	}
	s.r.onBadCopy(d)
	if d.openEnded { // what was written after the copy has no original
		rest := s.damage(born, to, fmt.Sprintf("everything from offset %d on is damaged", born))
		rest.unknownFrames = true
		s.r.onBadHeader(rest)
	}
}

// damage describes the bytes [from, to) of the segment.
func (s *scanner) damage(from, to int64, what string) damage {
	return damage{segment: s.seg.name, offset: from, what: what, ownProof: s.ownProof(from, to)}
}

// ownProof returns evidence that damage to the bytes [from, to) is not a torn write, whatever follows them, or "" without such evidence.
func (s *scanner) ownProof(from, to int64) string {
	switch {
	case s.truncated() && to == s.w.size:
		return s.describeTruncation()
	case from < s.seg.header.born: // W3
		return fmt.Sprintf("the first %d bytes of the segment were synced before the file was renamed", s.seg.header.born)
	case s.w.unreadable(from, to):
		return "the disk returns read errors, which a crash does not cause"
	}
	return ""
}

// gap describes the bytes that search has skipped.
type gap struct {
	// found is set if the gap ends with a valid frame header, at offset at. Otherwise it ends with the file.
	found  bool
	header frameHeader
	at     int64
	// dirty is set if the gap has bytes other than zeros: the first in the word at dirtyFrom, the last in the word at dirtyTo.
	dirty              bool
	dirtyFrom, dirtyTo int64
}

// search looks from off on for the valid header of a later frame. A header's checksum covers its position, so neither a value that
// contains a frame nor a misdirected write can be mistaken for one.
func (s *scanner) search(off int64) (gap, error) {
	var g gap
	for off < s.w.size {
		b, err := s.w.peek(off, s.w.bytes())
		if err != nil {
			return g, fmt.Errorf("read %s at offset %d: %w", s.seg.name, off, err)
		}
		atEnd := off+int64(len(b)) == s.w.size
		i := 0
		for ; i+frameAlign <= len(b); i += frameAlign {
			word := le.Uint64(b[i:])
			if word == 0 {
				continue
			}
			if !g.dirty {
				g.dirtyFrom = off + int64(i)
			}
			g.dirty, g.dirtyTo = true, off+int64(i)
			if !frameMagic(uint32(word)) {
				continue
			}
			if len(b)-i < frameHeaderSize && !atEnd {
				break // read again, from the start of this header
			}
			at := off + int64(i)
			h, ok := decodeFrameHeader(b[i:], s.crc.at(at))
			if ok && h.seq > s.r.seq && !s.end.excludes(h.seq) && at+h.size() <= s.w.size {
				g.found, g.header, g.at = true, h, at
				return g, nil
			}
		}
		if i+frameAlign > len(b) && atEnd {
			break
		}
		off += int64(i)
	}
	return g, nil
}
