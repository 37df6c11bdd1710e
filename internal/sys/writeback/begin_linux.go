package writeback

import (
	"os"

	"golang.org/x/sys/unix"
)

// begin gives the disk a part of a file, or all that comes from an offset on if length is 0.
func begin(f *os.File, offset, length int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, length, unix.SYNC_FILE_RANGE_WRITE)
}

// await waits for the writes that have begun. It consumes their errors, which a later sync would not report again.
func await(f *os.File) error {
	switch err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE); err {
	case nil, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EINVAL, unix.ESPIPE, unix.EINTR: // done, or not available
		return nil
	default:
		return &os.PathError{Op: "write", Path: f.Name(), Err: err}
	}
}
