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
func (l *Reading) trim() error {
	if l.replay.ignored != "" { // a log with damage is left as it is
		return nil
	}
	for i := range l.links {
		s := &l.links[i]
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
func (l *Reading) lowerMarker(number uint64, size int64) error {
	current := &l.directory.marker // an Open that is repeated needs the new name
	if current.number != number {
		return nil
	}
	if lower := (marker{number: number, bytes: size}); lower != *current {
		if err := l.fs.Rename(current.name(l.dir), lower.name(l.dir)); err != nil {
			return err
		}
		*current = lower
	}
	return l.fs.SyncDir(l.dir)
}
