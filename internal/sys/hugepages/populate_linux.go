package hugepages

import "golang.org/x/sys/unix"

// populate gets whole large pages for b. The advice ends with it: once b is garbage, its memory is to go back to the system in pieces.
func populate(b []byte) {
	if unix.Madvise(b, unix.MADV_HUGEPAGE) != nil {
		return
	}
	_ = unix.Madvise(b, unix.MADV_POPULATE_WRITE)
	_ = unix.Madvise(b, unix.MADV_NOHUGEPAGE)
}
