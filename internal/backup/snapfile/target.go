package snapfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/internal/sys/writeback"
)

// target is a spool named FILE.part, which is locked until it is renamed to FILE.
type target struct {
	*spool
	path, part string
	named      bool // nothing is left to abandon
}

func (t *target) open() error {
	if real, err := filepath.EvalSymlinks(t.path); err == nil {
		t.path = real // a link stays one
	}
	if info, err := os.Stat(t.path); err == nil && !info.Mode().IsRegular() {
		return &fs.PathError{Op: "write", Path: t.path, Err: errNotFile(info)}
	}
	for t.part = t.path + ".part"; t.file == nil; {
		if err := t.lock(); err != nil {
			return err
		}
	}
	// What an interrupted run has left may have any mode; a file system without modes is no obstacle.
	_ = t.file.Chmod(0o600)
	if err := t.file.Truncate(0); err != nil {
		return errors.Join(err, t.file.Close())
	}
	t.writer, t.durable = writeback.New(t.file), true
	return nil
}

// errNotFile says what is there instead of a file.
func errNotFile(info fs.FileInfo) error {
	if info.IsDir() {
		return errors.New("it is a directory")
	}
	return errors.New("it is not a regular file")
}

// lock opens and locks the unfinished file. It leaves t.file nil if the run that had the lock has just given the file its name:
// then the lock is on that run's snapshot.
func (t *target) lock() error {
	const flags = os.O_RDWR | os.O_CREATE
	f, err := fileutil.TryLockFile(t.part, flags, 0o600)
	if errors.Is(err, syscall.ENOLCK) || errors.Is(err, errors.ErrUnsupported) { // some network file systems have no locks
		f = new(fileutil.LockedFile)
		f.File, err = os.OpenFile(t.part, flags, 0o600)
	}
	if errors.Is(err, fileutil.ErrLocked) {
		return fmt.Errorf("%s: %w", t.part, ErrBusy)
	} else if cause, ok := errors.AsType[*fs.PathError](err); ok { // without the prefix that TryLockFile adds
		return cause
	} else if err != nil {
		return err
	}
	opened, err := f.Stat()
	named, namedErr := os.Lstat(t.part)
	switch err = cmp.Or(err, namedErr); {
	case errors.Is(namedErr, fs.ErrNotExist):
		err = nil
	case err != nil:
	case !named.Mode().IsRegular():
		err = &fs.PathError{Op: "write", Path: t.part, Err: errNotFile(named)}
	case os.SameFile(opened, named):
		t.file = f.File
		return nil
	}
	return errors.Join(err, f.Close())
}

// publish gives the file its name. The lock is held until then.
func (t *target) publish() error {
	if runtime.GOOS == "windows" { // which renames no open file
		if err := t.file.Close(); err != nil {
			return err
		}
	}
	if err := os.Rename(t.part, t.path); err != nil {
		return err
	}
	t.named = true
	if err := t.file.Close(); err != nil && runtime.GOOS != "windows" {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(t.path))
}

// abandon removes what was written. Its errors change nothing: the next run writes over what is left.
func (t *target) abandon() error {
	switch {
	case t.named:
		return nil
	case runtime.GOOS == "windows": // which removes no open file
		return errors.Join(t.file.Close(), os.Remove(t.part))
	}
	return errors.Join(os.Remove(t.part), t.file.Close())
}
