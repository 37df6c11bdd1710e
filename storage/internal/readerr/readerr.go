// Package readerr separates the errors that show damage to a file from the errors that only prevented reading it.
package readerr

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"

	berrors "go.etcd.io/bbolt/errors"

	"github.com/quorumkv/quorumkv/internal/env"
)

// damage has the system's errors for a file that is missing, of the wrong type or on a bad sector.
var damage = []syscall.Errno{syscall.ENOENT, syscall.EISDIR, syscall.ENOTDIR, syscall.EIO}

// Inconclusive reports whether err says nothing about the file, because the process lacked a permission, a lock, memory or another resource.
func Inconclusive(err error) bool {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return !slices.Contains(damage, errno) && !errors.Is(err, env.ErrUnreadable)
	}
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, berrors.ErrTimeout)
}
