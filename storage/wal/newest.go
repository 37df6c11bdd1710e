package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/quorumkv/quorumkv/internal/env"
)

// markerFormat ends like a temporary file, so that builds which would not update the marker remove it.
const markerFormat = "newest-%016x-%d" + tmpSuffix

// marker is an empty file whose name has the number and the size of the newest segment (W7). Every other segment is described by the
// header of its successor. The zero value means that there is no marker.
type marker struct {
	number uint64
	bytes  int64
}

func (m marker) name(dir string) string {
	return path.Join(dir, fmt.Sprintf(markerFormat, m.number, m.bytes))
}

// replaces reports whether m was written after old. Numbers only grow, and a segment only shrinks.
func (m marker) replaces(old marker) bool {
	return m.number > old.number || m.number == old.number && m.bytes < old.bytes
}

func parseMarker(name string) (m marker, ok bool) {
	_, err := fmt.Sscanf(name, markerFormat, &m.number, &m.bytes)
	return m, err == nil && m.name("") == name
}

// markNewest moves the marker to the current segment, whose name is durable. It does not sync, and ignores a full disk: an outdated or
// missing marker only proves less.
func (l *Log) markNewest() error {
	next := marker{number: l.number, bytes: l.size}
	err := fs.ErrNotExist
	if l.marker.number != 0 {
		err = l.fs.Rename(l.marker.name(l.dir), next.name(l.dir))
	}
	if errors.Is(err, fs.ErrNotExist) {
		var file env.File
		if file, err = l.fs.Create(next.name(l.dir), 0); err == nil {
			err = file.Close()
		}
	}
	switch {
	case err == nil:
		l.marker = next
	case !errors.Is(err, env.ErrNoSpace):
		return l.fail(fmt.Errorf("record the newest WAL segment: %w", err))
	}
	return nil
}
