package vitals

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Errors of [Directory.Test]. Any other error means that the directory cannot be written.
var (
	ErrLost = errors.New("files were deleted, moved or replaced")
	ErrSlow = errors.New("the test write took too long")
)

// Directory is a directory of a running member. The member keeps using its open files after they are deleted, so only a test by name
// reveals that a restart would not find them. A Directory is not safe for concurrent use.
type Directory struct {
	path string
	// What a test has once found must remain. A member that repairs its files starts without some of them.
	original fs.FileInfo
	found    map[string]bool // by pattern
}

// NewDirectory remembers which directory is at a path. For each pattern, the member always keeps an entry that matches it.
func NewDirectory(path string, patterns ...string) *Directory {
	d := &Directory{path: path, found: map[string]bool{}}
	for _, pattern := range patterns {
		d.found[pattern] = false
	}
	_ = d.checkEntries() // Test reports an error that lasts
	return d
}

// Test checks that the directory is still the same and has its entries, and that a durable write to it takes at most limit.
func (d *Directory) Test(limit time.Duration) error {
	start := time.Now()
	if err := d.checkEntries(); err != nil {
		return err
	}
	if err := d.write(); err != nil && !isFull(err) { // the member reports a lack of space separately
		return err
	}
	if time.Since(start) > limit {
		return ErrSlow
	}
	return nil
}

func isFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

func (d *Directory) checkEntries() error {
	current, err := os.Stat(d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return ErrLost
	case err != nil:
		return err
	case d.original == nil:
		d.original = current
	case !os.SameFile(d.original, current): // the member's open files keep the inode from being reused
		return ErrLost
	}
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	for pattern, foundBefore := range d.found {
		found := slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			matches, _ := filepath.Match(pattern, e.Name()) // the patterns are constants
			return matches
		})
		if foundBefore && !found {
			return ErrLost
		}
		d.found[pattern] = found
	}
	return nil
}

// write durably updates the directory's modification time, which needs no file and no space. The owner may do that even without write
// permission. Some file systems reject either call for a directory that works, so creating a file decides after any error.
func (d *Directory) write() error {
	if errors.Join(unix.Access(d.path, unix.W_OK), unix.Utimes(d.path, nil)) != nil {
		name := filepath.Join(d.path, "probe.tmp")
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.RemoveAll(name)); err != nil {
			return err
		}
	}
	f, err := os.Open(d.path)
	if err != nil {
		return err
	}
	defer f.Close()
	err = f.Sync()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL) { // not every file system can sync a directory
		return nil
	}
	return err
}
