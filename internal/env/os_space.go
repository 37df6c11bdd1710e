//go:build !windows

package env

import (
	"io/fs"
	"syscall"
)

func (f *osFS) Free(dir string) (uint64, error) {
	st, err := f.statfs(dir)
	free := max(int64(st.Bavail), 0) // where it has a sign, it falls below 0 when only the reserve of root is left
	return uint64(free) * blockSize(&st), err
}

func (f *osFS) Capacity(dir string) (uint64, error) {
	st, err := f.statfs(dir)
	return uint64(st.Blocks) * blockSize(&st), err
}

func (f *osFS) statfs(dir string) (st syscall.Statfs_t, err error) {
	p, err := f.resolve("statfs", dir)
	if err != nil {
		return st, err
	}
	for {
		switch err := syscall.Statfs(p, &st); err {
		case nil:
			return st, nil
		case syscall.EINTR:
		default:
			return syscall.Statfs_t{}, &fs.PathError{Op: "statfs", Path: p, Err: err}
		}
	}
}

func unlinked(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 0
}

// AllocatedBytes returns the disk space that a file occupies. That is less than its size if it has holes.
func AllocatedBytes(info fs.FileInfo) int64 {
	const blockBytes = 512 // the unit of st_blocks
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int64(st.Blocks) * blockBytes
	}
	return info.Size()
}
