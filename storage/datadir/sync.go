package datadir

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
)

// durable has the entries of a data directory on which a member relies, in either layout. Other entries may belong to other programs.
var durable = []string{Identity, HardState, Peers, Members, WAL, State, Snap, Creating, AuthOff, Refused, Supersedes, Etcd, NewRoot}

// Sync makes the member's files in a data directory durable, and follows symbolic links. A start must call it before the member votes or
// serves: after cp, mv or scp, the files may exist only in the page cache.
//
// Sync skips a file that it cannot open. If the member needs that file, the code that reads it reports the error and its remedy.
func Sync(files env.FS) error {
	return syncTree(files, "", func(name string) bool { return slices.Contains(durable, name) })
}

// SyncEtcdWAL is Sync for etcd's --wal-dir.
func SyncEtcdWAL(files env.FS) error { return syncTree(files, "", IsEtcdWALFile) }

// syncTree syncs a file or directory. selected chooses among the entries of the root.
func syncTree(files env.FS, name string, selected func(string) bool) error {
	children, err := files.List(name)
	if err != nil {
		return syncFile(files, name)
	}
	for _, child := range withoutLostAndFound(children) {
		if name == "" && !selected(child) || child == Ballast || strings.HasPrefix(child, ".") {
			continue
		}
		if err := syncTree(files, path.Join(name, child), selected); err != nil {
			return err
		}
	}
	if err := files.SyncDir(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func syncFile(files env.FS, name string) error {
	f, err := files.Open(name)
	if err != nil {
		return nil
	}
	return errors.Join(f.Sync(), f.Close())
}
