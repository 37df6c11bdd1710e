package env

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// unreadableErrors are what a read ends with that the device has failed: by its own account, or by checksums of the file
// system.
var unreadableErrors = [...]error{syscall.EIO, syscall.EBADMSG, syscall.EUCLEAN, syscall.ENODATA}

// datasync flushes content and size, but not timestamps, which would cost a journal commit each time.
func datasync(file *os.File) error { return control(file, syscall.Fdatasync) }

// reserve allocates the blocks in one piece, and finds out about a full disk before anything is written. File systems
// that cannot do it get their blocks from the zeros.
func reserve(file *os.File, size int64) error {
	err := control(file, func(fd int) error { return syscall.Fallocate(fd, 0, 0, size) })
	switch err {
	case syscall.EOPNOTSUPP, syscall.ENOSYS, syscall.EINVAL:
		return nil
	}
	return err
}

// PunchHole frees the blocks of a range, which then reads as zeros. The file keeps its size. Not every volume supports this.
func PunchHole(file *os.File, off, length int64) error {
	return control(file, func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length)
	})
}

// CopiesOnWrite reports whether a file is on btrfs, where overwriting a block needs space. An extent also keeps all its space there while
// the file refers to any part of it, so scattered overwrites take space permanently. "chattr +C" would avoid both, but it also disables the
// checksums by which btrfs repairs a file from its mirror.
func CopiesOnWrite(file *os.File) bool {
	var st syscall.Statfs_t
	err := control(file, func(fd int) error { return syscall.Fstatfs(fd, &st) })
	return err == nil && uint32(st.Type) == unix.BTRFS_SUPER_MAGIC
}

// SyncHoles makes the blocks of punched holes available, which a file system does only at its next commit.
func SyncHoles(file *os.File) error {
	if CopiesOnWrite(file) {
		return control(file, unix.Syncfs) // an fsync writes only the log of btrfs
	}
	return file.Sync()
}

// RootReserve returns the space that this process may use on the volume of a path beyond [FS.Free]: the blocks that ext4 reserves for root.
func RootReserve(path string) uint64 {
	var st syscall.Statfs_t
	if os.Geteuid() != 0 || syscall.Statfs(path, &st) != nil || st.Type != unix.EXT4_SUPER_MAGIC {
		return 0
	}
	forMetadata := min(st.Blocks/50, 4096) // ext4 withholds these blocks from root too
	return (st.Bfree - min(st.Bfree, st.Bavail+forMetadata)) * blockSize(&st)
}

// forget asks for the pages to be dropped that are not dirty. Whether they are is of no consequence. The kernel would keep a page
// that the range covers only in part, so the range is extended to whole pages.
func forget(file *os.File, off, length int64) {
	if page := int64(os.Getpagesize()); length > 0 {
		off, length = off-off%page, (off%page+length+page-1)/page*page
	}
	_ = control(file, func(fd int) error { return unix.Fadvise(fd, off, length, unix.FADV_DONTNEED) })
}

// blockSize is the unit in which a volume counts its blocks. Bsize is the size that it likes to be read and written in, which
// may be far larger.
func blockSize(st *syscall.Statfs_t) uint64 {
	if st.Frsize > 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}
