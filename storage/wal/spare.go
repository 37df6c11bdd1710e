package wal

import (
	"errors"
	"fmt"
	"path"

	"github.com/quorumkv/quorumkv/internal/env"
)

const (
	maxSpares = 2
	// endMarkerSize is the number of zeros that end each write to a reused segment.
	endMarkerSize = frameHeaderSize
)

// retire takes a compacted segment out of the log, and keeps its file as a spare if it may. The caller syncs the directory.
func (l *Log) retire(name string, reusable bool) error {
	if !reusable || len(l.spares) == maxSpares {
		return l.fs.Remove(name)
	}
	err := l.fs.Rename(name, name+spareSuffix)
	if errors.Is(err, env.ErrNoSpace) {
		return l.fs.Remove(name)
	}
	if err == nil {
		l.spares = append(l.spares, name+spareSuffix)
	}
	return err
}

// RemoveSpares deletes the files that Compact has kept for reuse.
func (l *Log) RemoveSpares() error {
	if err := l.usable(); err != nil {
		return err
	}
	if err := sweep(l.fs, l.dir, l.spares, nil); err != nil {
		return l.fail(err)
	}
	l.spares = nil
	return nil
}

// nextSegment is makeSegment for a roll. It overwrites a spare, unless a blank file has been prepared already.
func (l *Log) nextSegment(h segmentHeader, first *firstFrame) (newborn, error) {
	if len(l.spares) == 0 {
		return makeSegment(l.fs, l.dir, l.cfg, h, first)
	}
	if prepared, _ := exists(l.fs, path.Join(l.dir, nextName)); !prepared {
		born, err := l.reuseSpare(h, first)
		if !errors.Is(err, errUnusableSpare) {
			return born, err
		}
		if err := l.RemoveSpares(); err != nil {
			return newborn{}, err
		}
	}
	return makeSegment(l.fs, l.dir, l.cfg, h, first)
}

// errUnusableSpare means that the segment was not made, and that a new file may succeed.
var errUnusableSpare = errors.New("spare cannot be used")

// reuseSpare makes a segment from the newest spare. As with a new file, it gets its name only when its first frame is synced (W3).
func (l *Log) reuseSpare(h segmentHeader, first *firstFrame) (newborn, error) {
	h.reused = true
	crc := newSegmentCRC(l.cfg.Seed, h.number)
	buf, chain, err := encodeBirth(crc, h, first)
	if err != nil {
		return newborn{}, err
	}
	spare, end := l.spares[len(l.spares)-1], int64(len(buf))
	file, size, err := openBlank(l.fs, spare)
	if err != nil {
		return newborn{}, errUnusableSpare
	}
	err = errUnusableSpare
	if end+frameHeaderSize <= size {
		err = publish(l.fs, l.dir, file, appendEndMarker(buf, size), spare, segmentName(l.dir, h.number))
	}
	if errors.Is(err, env.ErrNoSpace) {
		err = errUnusableSpare
	}
	if err != nil {
		return newborn{}, fmt.Errorf("make log segment %d from %s: %w", h.number, spare, errors.Join(err, file.Close()))
	}
	l.spares = l.spares[:len(l.spares)-1]
	return newborn{file: file, size: size, crc: crc, off: end, chain: chain, reused: true}, nil
}

// appendEndMarker appends the end marker to b, as far as the result fits into limit bytes.
func appendEndMarker(b []byte, limit int64) []byte {
	return append(b, make([]byte, min(endMarkerSize, limit-int64(len(b))))...)
}
