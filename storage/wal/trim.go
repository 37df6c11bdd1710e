package wal

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
)

// trimUnit is the usual block of a file system. A cut within a block would rewrite the frames in it.
const trimUnit = 4 << 10

// trim truncates the segments that a start has read to their frames, because nothing is appended to them any more (W4). Otherwise each
// restart would keep the rest of a preallocated segment until the log is compacted. It precedes the segment of this start, for which a
// full disk may have no other space. A segment that does not end cleanly is left to the next start.
func (l *Log) trim(links []link) error {
	for i := range links {
		s := &links[i]
		size := (s.end + trimUnit - 1) / trimUnit * trimUnit
		if s.end == 0 || size >= s.bytes {
			continue
		}
		err := l.lowerMarker(s.number, size)
		if err == nil {
			err = l.fs.Truncate(s.name, size)
		}
		if err != nil && !errors.Is(err, env.ErrNoSpace) {
			return fmt.Errorf("truncate log segment %d: %w", s.number, err)
		}
	}
	return nil
}

// lowerMarker durably changes the size in the marker, if that names a segment which is about to be truncated (W7).
func (l *Log) lowerMarker(number uint64, size int64) error {
	if l.marker.number != number {
		return nil
	}
	if lower := (marker{number: number, bytes: size}); lower != l.marker {
		if err := l.fs.Rename(l.marker.name(l.dir), lower.name(l.dir)); err != nil {
			return err
		}
		l.marker = lower
	}
	return l.fs.SyncDir(l.dir)
}
