// Package atomicfile replaces files atomically: it writes a temporary file in the same directory and renames it. Readers see the old
// content or the new content, and a failed write leaves the old file in place. The files of a member go through internal/env instead.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Options configure [Write].
type Options struct {
	// Mode holds the permissions of the new file.
	Mode fs.FileMode
	// TempSuffix, if set, makes the temporary file's name the path plus this suffix, so the next Write reuses what a crash left behind.
	// Only one process may write the path at a time, and the umask applies to Mode. By default the temporary file is hidden and has a
	// random name, and Mode is set with chmod, which some network file systems refuse.
	TempSuffix string
}

// Write creates or replaces the file at path, durably. If it fails, it removes the temporary file.
func Write(path string, data []byte, o Options) error {
	temp, err := o.createTemp(path)
	if err != nil {
		return err
	}
	err = errors.Join(o.fill(temp, data), temp.Close())
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		_ = os.Remove(temp.Name()) // the first error is the one to report
		return err
	}
	return SyncDir(filepath.Dir(path))
}

func (o Options) createTemp(path string) (*os.File, error) {
	if o.TempSuffix != "" {
		return os.OpenFile(path+o.TempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, o.Mode)
	}
	return os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
}

func (o Options) fill(temp *os.File, data []byte) error {
	_, err := temp.Write(data)
	if err == nil && o.TempSuffix == "" {
		err = temp.Chmod(o.Mode)
	}
	if err == nil {
		err = temp.Sync()
	}
	return err
}

// SyncDir makes the names in a directory durable. It does nothing where directories cannot be synced: on Windows and on some network
// file systems.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, d.Close())
}
