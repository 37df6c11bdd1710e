package backend

import (
	"os" //determinism:ok it only tells the system what will be read

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// adviceBytes is what the system takes of one advice at the least, with its usual settings.
const adviceBytes = 128 << 10

// bringIn has the system read a part of a file, without waiting for it and without copying what it has in memory.
func bringIn(file *os.File, at, size int64) {
	if size > adviceBytes { // a disk that takes more at once needs fewer operations, and the loop then finds the pages present
		_ = unix.Fadvise(int(file.Fd()), at, size, unix.FADV_WILLNEED)
	}
	for end := at + size; at < end; at += adviceBytes {
		if unix.Fadvise(int(file.Fd()), at, min(adviceBytes, end-at), unix.FADV_WILLNEED) != nil {
			return // whoever needs the pages reads them
		}
	}
}

// unmapPages removes the pages of a file from the page table, because the kernel does not evict mapped pages. They are read again on access.
func unmapPages(tx *bbolt.Tx) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED) // only a hint
}
