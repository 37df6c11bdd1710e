package snapfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/internal/sys/writeback"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// target is a file that gets its name when it is whole.
type target struct {
	path, part string
	bytes      atomic.Int64 // written

	mu     sync.Mutex      // Save leaves calls alone that take too long, and goes on to abandon
	file   *os.File        // guarded by mu, as all below
	steady *writeback.File // writes to file
	named  bool            // nothing is left to abandon
}

func openTarget(path string) (*target, error) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real // a link stays one
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, &fs.PathError{Op: "write", Path: path, Err: errNotFile(info)}
	}
	t := &target{path: path, part: path + ".part"}
	for t.file == nil {
		if err := t.lock(); err != nil {
			return nil, err
		}
	}
	// What an interrupted run has left may have any mode; a file system without modes is no obstacle.
	_ = t.file.Chmod(0o600)
	if err := t.file.Truncate(0); err != nil {
		return nil, errors.Join(err, t.file.Close())
	}
	t.steady = writeback.New(t.file)
	return t, nil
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
	var f *os.File
	locked, err := fileutil.TryLockFile(t.part, flags, 0o600)
	switch {
	case errors.Is(err, fileutil.ErrLocked):
		return fmt.Errorf("%s: %w", t.part, ErrBusy)
	case errors.Is(err, syscall.ENOLCK), errors.Is(err, errors.ErrUnsupported): // some network file systems know no locks
		if f, err = os.OpenFile(t.part, flags, 0o600); err != nil {
			return err
		}
	case err != nil:
		var cause *fs.PathError
		if errors.As(err, &cause) {
			return cause
		}
		return err
	default:
		f = locked.File
	}
	opened, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	named, err := os.Lstat(t.part)
	switch {
	case err == nil && !named.Mode().IsRegular():
		return errors.Join(&fs.PathError{Op: "write", Path: t.part, Err: errNotFile(named)}, f.Close())
	case err == nil && os.SameFile(opened, named):
		t.file = f
		return nil
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return f.Close()
	}
	return errors.Join(err, f.Close())
}

func (t *target) reserve(bytes int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Reserve(t.file, bytes)
}

// Reserve takes the room for so many bytes at once, where the file system can do that: nobody needs most of a snapshot.
func Reserve(f *os.File, bytes int64) error {
	err := fileutil.Preallocate(f, bytes, false)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) {
		return &fs.PathError{Op: fmt.Sprintf("reserve %d MB for", bytes/1e6), Path: f.Name(), Err: err}
	}
	return nil // whatever else is wrong, the first write tells better
}

func (t *target) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.steady.Write(p)
	t.bytes.Add(int64(n))
	return n, err
}

// slowest is how many bytes a second a file system takes that still counts as one that answers.
const slowest = 8 << 20

// syncTime is how much longer sync may take than a write: most of the file may still be in memory.
func (t *target) syncTime() time.Duration {
	return time.Duration(t.bytes.Load()/slowest) * time.Second
}

// sync brings the file to the disk, and meanwhile tries it: a snapshot that cannot be restored must not replace one that can.
func (t *target) sync() (s Summary, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	synced := make(chan error, 1)
	go func() { synced <- t.file.Sync() }()
	s, err = verify(t.file, t.bytes.Load())
	if unsynced := <-synced; unsynced != nil { // what the disk did not take may read as anything
		return Summary{}, unsynced
	}
	return s, err
}

// verify runs a trial restore of a snapshot.
func verify(file *os.File, size int64) (s Summary, err error) {
	tried, err := convert.Try(file, together)
	switch {
	case convert.IsContent(err):
		return s, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return s, err
	}
	return Summary{Revision: tried.Revision(), Keys: int64(tried.Keys()), Size: size}, nil
}

func together(jobs ...func()) {
	var all sync.WaitGroup
	for _, job := range jobs {
		all.Go(job)
	}
	all.Wait()
}

// publish gives the file its name. The lock is held until then.
func (t *target) publish() error {
	t.mu.Lock()
	defer t.mu.Unlock()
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
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.named:
		return nil
	case runtime.GOOS == "windows": // which removes no open file
		return errors.Join(t.file.Close(), os.Remove(t.part))
	}
	return errors.Join(os.Remove(t.part), t.file.Close())
}
