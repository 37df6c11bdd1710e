//go:build !windows

package env

import "syscall"

// The operations of lock.
const (
	lockRelease   = syscall.LOCK_UN
	lockShared    = syscall.LOCK_SH
	lockExclusive = syscall.LOCK_EX
)

// lock fails at once if another open file holds a conflicting lock.
func lock(fd, how int) error { return syscall.Flock(fd, how|syscall.LOCK_NB) }
