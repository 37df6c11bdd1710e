package env

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// ReadFile returns the first limit bytes of a file, or all of a shorter one.
func ReadFile(files FS, name string, limit int64) ([]byte, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, limit))
	return content, errors.Join(err, f.Close())
}

// WriteFile creates or replaces a file, atomically and durably.
func WriteFile(files FS, name string, content []byte) error {
	tmp := name + ".tmp"
	f, err := files.Create(tmp, int64(len(content)))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := files.Rename(tmp, name); err != nil {
		return err
	}
	return files.SyncDir(path.Dir(name))
}

// MakeDir creates a directory and its parents durably. The directory may exist.
func MakeDir(files FS, dir string) error {
	if err := files.MkdirAll(dir); err != nil {
		return err
	}
	parent := ""
	for name := range strings.SplitSeq(dir, "/") {
		if err := files.SyncDir(parent); err != nil {
			return err
		}
		parent = path.Join(parent, name)
	}
	return nil
}

// Exists reports whether the directory of name has such an entry.
func Exists(files FS, name string) (bool, error) {
	names, err := files.List(path.Dir(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.Contains(names, path.Base(name)), err
}

// RemoveAll removes a file, or a directory with its contents. It follows symbolic links. A missing name is not an error.
func RemoveAll(files FS, name string) error {
	children, _ := files.List(name) // a file has none; if a directory cannot be listed, Remove fails
	for _, child := range children {
		if err := RemoveAll(files, path.Join(name, child)); err != nil {
			return err
		}
	}
	if err := files.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
