package env

import (
	"errors"
	"io/fs"
)

// On Windows there are clients only: a data directory can be neither used nor read there.
const lockRelease, lockShared, lockExclusive = 0, 1, 2

func lock(int, int) error { return errors.ErrUnsupported }

func (f *osFS) Free(string) (uint64, error)     { return 0, errors.ErrUnsupported }
func (f *osFS) Capacity(string) (uint64, error) { return 0, errors.ErrUnsupported }

// unlinked is false, because an open file cannot be deleted.
func unlinked(fs.FileInfo) bool { return false }

// AllocatedBytes returns the size of a file.
func AllocatedBytes(info fs.FileInfo) int64 { return info.Size() }
