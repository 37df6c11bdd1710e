package env

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// ErrInUse says that another process, or another OS in this one, holds the data directory.
var ErrInUse = errors.New("data directory is in use")

// Lock is a lock on a file or a directory. The kernel releases it if the process dies.
type Lock struct{ file *os.File }

// LockExclusive locks a file or directory until the result is closed. It does not wait: the error matches ErrInUse if it is locked already.
func LockExclusive(path string) (*Lock, error) { return lockPath(path, lockExclusive) }

// LockShared is [LockExclusive] for any number of readers.
func LockShared(path string) (*Lock, error) { return lockPath(path, lockShared) }

// LockDatabase keeps bbolt from opening a file for writing, in any process, until the result is closed. It does not wait: the error matches
// ErrInUse if the file is open for writing.
func LockDatabase(path string) (*Lock, error) { return lockPath(path, lockShared) }

func lockPath(path string, how int) (*Lock, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := control(file, func(fd int) error { return lock(fd, how) }); err != nil {
		file.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = ErrInUse
		}
		return nil, err
	}
	return &Lock{file}, nil
}

// Stat describes the locked file, even if it was renamed.
func (l *Lock) Stat() (fs.FileInfo, error) { return l.file.Stat() }

// Close releases the lock. Closing the file is not enough: a child process that any goroutine is starting shares the open file, and thus
// the lock, until it executes its program.
func (l *Lock) Close() error {
	return errors.Join(control(l.file, func(fd int) error { return lock(fd, lockRelease) }), l.file.Close())
}

// locks are the lock on a data directory, and the locks that end with it.
type locks []io.Closer

// Hold makes Close release another lock, before it releases the data directory.
func (l *locks) Hold(lock io.Closer) { *l = append(*l, lock) }

func (l *locks) release() (err error) {
	for _, lock := range slices.Backward(*l) {
		err = errors.Join(err, lock.Close())
	}
	return err
}
