package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
)

// The nested layout has two markers among etcd's own names. Either one makes etcd exit. It has no file at EtcdDatabase, so that a backup
// job which copies that file fails.
const (
	// EtcdDatabase is etcd's bbolt file. A takeover replaces it with a marker file until the member starts; releases up to 0.5.0 keep
	// that file.
	EtcdDatabase = Etcd + "/snap/db"
	// SnapMarker is an empty directory. Before etcd opens or creates its database, it writes a file of this name to test its permissions.
	// A directory at EtcdDatabase would stop etcd too, but also releases up to 0.5.0.
	SnapMarker = Etcd + "/snap/.touch"
	// EtcdWAL is etcd's WAL directory.
	EtcdWAL = Etcd + "/wal"
	// WALMarker is the name of a marker file in a WAL directory. etcd concludes from it that there is a WAL, and cannot open one.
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

// WriteMarkers creates the markers that are missing from a data directory with the nested layout, and then removes a marker file at
// EtcdDatabase.
func WriteMarkers(files env.FS) error { return WriteMarkersIn(files, Etcd) }

// WriteMarkersIn is [WriteMarkers] for a directory that is Etcd, or will be renamed to it.
func WriteMarkersIn(files env.FS, dir string) error {
	in := func(name string) string { return dir + strings.TrimPrefix(name, Etcd) }
	walMarker, database := path.Join(in(EtcdWAL), WALMarker), in(EtcdDatabase)
	exists, err := env.Exists(files, walMarker)
	if err == nil && !exists {
		err = WriteMarker(files, walMarker)
	}
	if err != nil {
		return err
	}
	replaced, err := IsMarker(files, database)
	if err != nil {
		return err
	}
	switch err := env.MakeDir(files, in(SnapMarker)); {
	case replaced && errors.Is(err, env.ErrNoSpace):
		return nil // a member must start on a full disk, and the file still stops etcd
	case err != nil || !replaced:
		return err
	}
	if err := files.Remove(database); err != nil {
		return err
	}
	return files.SyncDir(path.Dir(database))
}
