package env

import (
	"errors"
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

func (f *osFS) PunchHole(name string, off, length int64) error {
	file, err := f.open(name)
	if err != nil {
		return err
	}
	err = control(file, func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length)
	})
	if err == nil {
		err = file.Sync() // a journaling file system reuses the blocks only after its next commit
	}
	return errors.Join(err, file.Close())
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
