//go:build !windows

package env

import "syscall"

// The operations of lock.
const (
	lockRelease   = syscall.LOCK_UN
	lockShared    = syscall.LOCK_SH
	lockExclusive = syscall.LOCK_EX
)

// lock does not wait for whoever has the file.
func lock(fd, how int) error { return syscall.Flock(fd, how|syscall.LOCK_NB) }
