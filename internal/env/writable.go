package env

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// CheckWritable fails unless this process may write the file or directory, or create it. With parents, missing directories above it may be
// created too. It changes nothing.
func CheckWritable(name string, parents bool) error {
	err := checkWriteAccess(name)
	for depth := 0; errors.Is(err, fs.ErrNotExist) && (parents || depth == 0) && name != filepath.Dir(name); depth++ {
		name = filepath.Dir(name)
		err = checkWriteAccess(name)
	}
	if err != nil {
		return &fs.PathError{Op: "write to", Path: name, Err: err}
	}
	return nil
}
