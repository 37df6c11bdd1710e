package takeover

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

const (
	etcdSnap = datadir.Etcd + "/snap"
	// newBackup becomes datadir.EtcdBackup when it is complete, so that a rollback never acts on a part of etcd's files.
	newBackup      = datadir.EtcdBackup + ".new"
	backupSnap     = newBackup + "/snap"
	backupDatabase = backupSnap + "/db"
)

// etcdFiles moves etcd's files out of etcd's reach, and back. Files move by a hard link and a removal, so that no crash can lose one.
type etcdFiles struct {
	data env.FS // the data directory
	// wal has etcd's WAL in walDir. Its files move to walBackup.
	wal               env.FS
	walDir, walBackup string
}

// newEtcdFiles describes a data directory. separateWAL is the WAL directory if that may be on another file system, and otherwise nil. Its
// files then stay on that file system, in a subdirectory that is named after the incarnation.
func newEtcdFiles(data, separateWAL env.FS, incarnation uint64) etcdFiles {
	if separateWAL != nil {
		return etcdFiles{data: data, wal: separateWAL, walDir: ".", walBackup: separateWALBackup(incarnation)}
	}
	return etcdFiles{data: data, wal: data, walDir: datadir.EtcdWAL, walBackup: newBackup + "/wal"}
}

func separateWALBackup(incarnation uint64) string { return fmt.Sprintf("etcd-%016x", incarnation) }

// setAside leaves marker files where etcd's files were. At every point, an etcd that starts either exits or has all of its data:
//
//   - The WAL directory is never empty, because its marker comes first. With an empty one, etcd would bootstrap a new cluster.
//   - WAL files move oldest first. Without the newest ones, etcd would silently lose writes.
//
// The first marker alone is not enough: an etcd that is waiting for the lock already has the database open.
func (f etcdFiles) setAside() error {
	if err := env.MakeDir(f.data, backupSnap); err != nil {
		return err
	}
	if err := link(f.data, datadir.EtcdDatabase, backupDatabase); err != nil {
		return err
	}
	if err := datadir.WriteMarker(f.data, datadir.EtcdDatabase); err != nil {
		return err
	}
	if err := datadir.WriteMarker(f.wal, path.Join(f.walDir, datadir.WALMarker)); err != nil {
		return err
	}
	if err := moveFiles(f.wal, f.walDir, f.walBackup, isWALFile, oldestFirst); err != nil {
		return err
	}
	if err := moveFiles(f.data, etcdSnap, backupSnap, isSnapshotFile, oldestFirst); err != nil {
		return err
	}
	return rename(f.data, newBackup, datadir.EtcdBackup)
}

// putBack undoes setAside, wherever that was interrupted. It may be interrupted itself.
func (f etcdFiles) putBack() error {
	blocked, err := datadir.IsMarker(f.data, datadir.EtcdDatabase)
	if err != nil {
		return err
	}
	present, err := env.Exists(f.data, datadir.EtcdDatabase)
	if err != nil {
		return err
	}
	if blocked = blocked || !present; blocked { // the backup then has the only copy of the database
		if err := rename(f.data, datadir.EtcdBackup, newBackup); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// Earlier releases moved more files than isSnapshotFile selects.
	if err := moveFiles(f.data, backupSnap, etcdSnap, func(name string) bool { return name != "db" }, newestFirst); err != nil {
		return err
	}
	if err := moveFiles(f.wal, f.walBackup, f.walDir, isWALFile, newestFirst); err != nil {
		return err
	}
	if err := remove(f.wal, f.walBackup, path.Join(f.walDir, datadir.WALMarker)); err != nil {
		return err
	}
	if blocked {
		const tmp = datadir.EtcdDatabase + ".back"
		if err := remove(f.data, tmp); err != nil {
			return err
		}
		if err := link(f.data, backupDatabase, tmp); err != nil {
			return err
		}
		if err := rename(f.data, tmp, datadir.EtcdDatabase); err != nil {
			return err
		}
	}
	return remove(f.data, backupDatabase, backupSnap, newBackup)
}

// isSnapshotFile recognizes etcd's Raft snapshots, and a database that it has received and may still have to install. Like isWALFile, it
// includes etcd's temporary and broken files, which can hold secrets. The operator's own files stay where they are.
var isSnapshotFile = regexp.MustCompile(`^([0-9a-f-]+\.snap(\.db|\.broken)?|db\.tmp\.\d+|tmp\d+)$`).MatchString

var walLeftover = regexp.MustCompile(`^(\d+\.tmp|.+\.wal\.broken)$`)

func isWALFile(name string) bool { return datadir.IsEtcdWALFile(name) || walLeftover.MatchString(name) }

// tryLinks fails if setAside could not create hard links.
func (f etcdFiles) tryLinks() error {
	try := func(files env.FS, name, dir string) error {
		probe := path.Join(dir, "quorumkv.link")
		if err := errors.Join(link(files, name, probe), remove(files, probe)); err != nil {
			return fmt.Errorf("%w: the takeover needs a file system with hard links: %w. Migrate with a snapshot instead", ErrRefused, err)
		}
		return nil
	}
	names, _ := f.wal.List(f.walDir) // --force-new-cluster needs no WAL
	if i := slices.IndexFunc(names, datadir.IsEtcdWALFile); i >= 0 {
		if err := try(f.wal, path.Join(f.walDir, names[i]), f.walDir); err != nil {
			return err
		}
	}
	return try(f.data, datadir.EtcdDatabase, datadir.Etcd)
}

type order bool

const oldestFirst, newestFirst order = false, true

// moveFiles moves the selected files to another directory, one at a time and durably. etcd's file names sort by age.
func moveFiles(files env.FS, from, to string, selected func(name string) bool, o order) error {
	names, err := files.List(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !selected(name) })
	if o == newestFirst {
		slices.Reverse(names)
	}
	for _, name := range names {
		if err := env.MakeDir(files, to); err != nil {
			return err
		}
		if err := link(files, path.Join(from, name), path.Join(to, name)); err != nil {
			return err
		}
		if err := remove(files, path.Join(from, name)); err != nil {
			return err
		}
	}
	return nil
}

// link creates a hard link durably. If the name is taken, an interrupted move has already linked it.
func link(files env.FS, oldName, newName string) error {
	if err := env.Link(files, oldName, newName); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return files.SyncDir(path.Dir(newName))
}

// rename changes a name within its directory, durably.
func rename(files env.FS, oldName, newName string) error {
	if err := files.Rename(oldName, newName); err != nil {
		return err
	}
	return files.SyncDir(path.Dir(newName))
}

// remove deletes files and empty directories, in order and durably, and skips those that are missing.
func remove(files env.FS, names ...string) error {
	for _, name := range names {
		err := files.Remove(name)
		if err == nil || errors.Is(err, fs.ErrNotExist) { // an earlier process may have died before the sync
			err = files.SyncDir(path.Dir(name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
