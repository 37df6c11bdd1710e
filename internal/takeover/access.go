package takeover

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// checkAccess fails unless this process may read and write a file or directory. Linux requires both for a hard link.
func checkAccess(name string) error {
	return unix.Faccessat(unix.AT_FDCWD, name, unix.R_OK|unix.W_OK, unix.AT_EACCESS)
}

// ownerOf returns the user ID of a file's owner, or the process's user ID if the owner is unknown.
func ownerOf(name string) int {
	if info, err := os.Stat(name); err == nil {
		return int(info.Sys().(*syscall.Stat_t).Uid)
	}
	return os.Getuid()
}
