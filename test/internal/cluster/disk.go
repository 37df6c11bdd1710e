package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// sectorBytes is the unit of the kernel's block counts, whatever the device's sector size is.
const sectorBytes = 512

// Disk is a block device, named by its directory in sysfs.
type Disk string

// DiskOf returns the block device or partition that holds a directory. File systems such as tmpfs, overlayfs and btrfs name none.
func DiskOf(dir string) (Disk, error) {
	var s unix.Stat_t
	if err := unix.Stat(dir, &s); err != nil {
		return "", fmt.Errorf("stat %s: %w", dir, err)
	}
	path, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)))
	if err != nil {
		return "", fmt.Errorf("find the block device of %s: %w", dir, err)
	}
	return Disk(path), nil
}

// Written returns the bytes that all processes have written to the device, including the file system's metadata and journal.
func (d Disk) Written() (int64, error) {
	sectors, err := d.counter(6)
	return sectors * sectorBytes, err
}

// Writes is like Written for the number of write requests, after the kernel has merged adjacent ones.
func (d Disk) Writes() (int64, error) { return d.counter(4) }

func (d Disk) counter(field int) (int64, error) {
	text, err := os.ReadFile(filepath.Join(string(d), "stat"))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(text))
	if len(fields) <= field {
		return 0, fmt.Errorf("%s/stat has only %d fields", d, len(fields))
	}
	return strconv.ParseInt(fields[field], 10, 64)
}

// wholeDevice returns MAJOR:MINOR of the device, or of the device that holds the partition.
func (d Disk) wholeDevice() (string, error) {
	dir := string(d)
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	text, err := os.ReadFile(filepath.Join(dir, "dev"))
	return strings.TrimSpace(string(text)), err
}

// Written returns the bytes that the current process has written directly, or made dirty in the page cache. The kernel counts a whole folio
// when a part of it becomes dirty, so this can exceed what reaches the disk.
func (n *Node) Written() (int64, error) {
	return readCounter(fmt.Sprintf("/proc/%d/io", n.proc.cmd.Process.Pid), "write_bytes:")
}

// DiskUsage returns the space that the node's data directory occupies. It is safe from any goroutine.
func (n *Node) DiskUsage() (total int64, err error) {
	err = filepath.WalkDir(n.Dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil {
			total += info.Sys().(*syscall.Stat_t).Blocks * sectorBytes
		}
		if errors.Is(err, fs.ErrNotExist) { // the member has just removed it
			return nil
		}
		return err
	})
	return total, err
}
