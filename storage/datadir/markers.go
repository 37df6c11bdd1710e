package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"path"

	"github.com/quorumkv/quorumkv/internal/env"
)

// The nested layout has two marker files where etcd expects its own files. Either one makes etcd exit without changing anything.
const (
	// EtcdDatabase is etcd's bbolt file, or the first marker file.
	EtcdDatabase = Etcd + "/snap/db"
	// EtcdWAL is etcd's WAL directory.
	EtcdWAL = Etcd + "/wal"
	// WALMarker is the name of the second marker file in a WAL directory. etcd concludes from it that there is a WAL, and cannot open one.
	WALMarker = "quorumkv.wal"
)

// markerPrefix identifies a marker file. It must not change.
const markerPrefix = "QuorumKV"

// markerText must not be empty: etcd would initialize an empty database file and serve it.
const markerText = markerPrefix + ` keeps this member's data in member/quorumkv. This file has no data, and a copy of it is not a backup.

It prevents etcd from starting here by mistake and serving an empty or stale store. To migrate back to etcd, see
docs/migrate-from-etcd.md#migrate-back-to-etcd.
`

// WriteMarker creates or replaces a marker file, atomically and durably.
func WriteMarker(files env.FS, name string) error {
	if dir := path.Dir(name); dir != "." {
		if err := env.MakeDir(files, dir); err != nil {
			return err
		}
	}
	return env.WriteFile(files, name, []byte(markerText))
}

// IsMarker reports whether name is a marker file. A missing file is not one.
func IsMarker(files env.FS, name string) (bool, error) {
	start, err := env.ReadFile(files, name, int64(len(markerPrefix)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return bytes.Equal(start, []byte(markerPrefix)), err
}

// WriteMarkers creates the marker files that are missing from a data directory with the nested layout.
func WriteMarkers(files env.FS) error {
	for _, name := range []string{path.Join(EtcdWAL, WALMarker), EtcdDatabase} {
		exists, err := env.Exists(files, name)
		if err == nil && !exists {
			err = WriteMarker(files, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
