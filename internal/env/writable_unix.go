//go:build unix

package env

import "golang.org/x/sys/unix"

func checkWriteAccess(name string) error {
	return unix.Faccessat(unix.AT_FDCWD, name, unix.W_OK, unix.AT_EACCESS)
}
