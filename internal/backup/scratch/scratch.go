// Package scratch creates private temporary directories for clear-text copies of a backup. A directory that a killed process has left
// is deleted by the next process that creates one in the same place.
package scratch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

const (
	prefix = ".quorumctl-tmp-"
	// lockName is a file that the owner of a directory keeps locked. It gets this name only once it is locked.
	lockName = "lock"
)

// ErrUnusable marks the errors of New.
var ErrUnusable = errors.New("cannot create a temporary directory")

// Dir is a temporary directory that only its owner can read.
type Dir struct {
	Path string
	lock *fileutil.LockedFile // nil if the file system has no locks
}

// New creates a directory in parent, or in the default temporary directory if parent is "".
func New(parent string) (*Dir, error) {
	if parent == "" {
		parent = os.TempDir()
	}
	sweep(parent)
	path, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return nil, fmt.Errorf("%w in %s: %v", ErrUnusable, parent, errors.Unwrap(err))
	}
	d := &Dir{Path: path}
	// Without the lock file the directory is usable, and is never swept.
	unlocked := filepath.Join(path, lockName+".new")
	if d.lock, err = fileutil.TryLockFile(unlocked, os.O_RDWR|os.O_CREATE, 0o600); err == nil {
		_ = os.Rename(unlocked, filepath.Join(path, lockName))
	}
	return d, nil
}

// Remove deletes the directory with its content.
func (d *Dir) Remove() error {
	if d.lock != nil {
		_ = d.lock.Close() // nothing was written to it
	}
	return os.RemoveAll(d.Path)
}

// sweep deletes the directories whose owner has ended. It skips those that it cannot open, such as another user's.
func sweep(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		path := filepath.Join(parent, e.Name())
		if lock, err := fileutil.TryLockFile(filepath.Join(path, lockName), os.O_RDWR, 0); err == nil {
			_ = (&Dir{path, lock}).Remove()
		}
	}
}
