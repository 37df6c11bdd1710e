package writeback

import (
	"os"

	"golang.org/x/sys/unix"
)

// begin gives the disk a part of a file, or all that comes from an offset on if length is 0.
func begin(f *os.File, offset, length int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, length, unix.SYNC_FILE_RANGE_WRITE)
}
