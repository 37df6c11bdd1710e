package powercut

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// FileSystems are the file systems that a disk can carry.
var FileSystems = []string{"ext4", "xfs", "btrfs"}

var mkfsOptions = map[string]string{
	"ext4":  "-q -b 4096 -N 4096 -J size=8 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0",
	"xfs":   "-q -K",
	"btrfs": "-q -K -m single",
}

// Disk is an emulated disk of 2 GiB with a file system. Its methods are not safe for concurrent use.
type Disk struct {
	t          testing.TB
	dir        string
	fileSystem string
	fuseDir    string
	root       fs.Inode
	devices    int // created so far
	device     *device
}

// New mounts an empty file system on dir until the test ends. It calls [Require].
func New(t testing.TB, dir, fileSystem string) *Disk {
	t.Helper()
	Require(t, fileSystem)
	d := &Disk{t: t, dir: dir, fileSystem: fileSystem, fuseDir: t.TempDir()}
	_, err := fs.Mount(d.fuseDir, &d.root, &fs.Options{MountOptions: fuse.MountOptions{
		DirectMountStrict: true, MaxWrite: maxWrite, DisableXAttrs: true, DisableSplice: true,
	}})
	testkit.Must(t, err)
	d.unmountAtExit()
	d.format()
	d.device.mu.Lock()
	formatted := d.device.image
	d.device.mu.Unlock()
	d.Mount(formatted)
	testkit.Must(t, os.Chmod(dir, 0o700))
	d.Sync()
	return d
}

// mountTable keeps disks mounted while mkfs.btrfs runs, which fails if a loop device in the mount table disappears.
var mountTable sync.RWMutex

func (d *Disk) format() {
	if d.fileSystem == "btrfs" {
		mountTable.Lock()
		defer mountTable.Unlock()
	}
	d.run("mkfs."+d.fileSystem, append(strings.Fields(mkfsOptions[d.fileSystem]), d.newDevice(Image{}))...)
}

func (d *Disk) tryUnmount() error {
	mountTable.RLock()
	defer mountTable.RUnlock()
	return unix.Unmount(d.dir, 0)
}

// Require fails the test if this machine or user cannot have such a disk.
func Require(t testing.TB, fileSystem string) {
	t.Helper()
	if !slices.Contains(FileSystems, fileSystem) {
		t.Fatalf("unknown file system %q: use one of %v", fileSystem, FileSystems)
	}
	hosts.Require(t)
	_, err := exec.LookPath("mkfs." + fileSystem)
	for _, path := range []string{"/dev/fuse", "/dev/loop-control"} {
		f, openErr := os.OpenFile(path, os.O_RDWR, 0)
		f.Close()
		err = errors.Join(err, openErr)
	}
	if fd, openErr := unix.Fsopen(fileSystem, unix.FSOPEN_CLOEXEC); openErr == nil {
		unix.Close(fd)
	} else {
		err = errors.Join(err, fmt.Errorf("load the kernel's driver: %w", openErr))
	}
	if err != nil {
		t.Fatalf("cannot emulate a disk with %s: %v", fileSystem, err)
	}
}

// unmountAtExit starts a shell that aborts the FUSE connection and unmounts the disk when the test ends or its process dies. Otherwise a
// killed test could wait forever, and unkillably, for its own FUSE server. Such a process never closes the pipe, hence the signal.
func (d *Disk) unmountAtExit() {
	shell := exec.Command("sh", "-c", `trap : TERM; read _; umount -cfl "$0"; umount -cl "$1"; exit 0`, d.fuseDir, d.dir)
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	input, err := shell.StdinPipe()
	testkit.Must(d.t, err)
	exited := make(chan error)
	go func() {
		runtime.LockOSThread() // the signal is sent when this thread ends
		defer runtime.UnlockOSThread()
		exited <- shell.Run()
	}()
	d.t.Cleanup(func() {
		d.tryUnmount() // if it is not busy, this spares the kernel's log the I/O errors
		testkit.Must(d.t, errors.Join(input.Close(), <-exited))
	})
}

// newDevice returns the path of a new file, so that the kernel has no cached blocks of the previous image.
func (d *Disk) newDevice(image Image) string {
	d.root.RmAllChildren()
	d.devices++
	d.device = &device{image: maps.Clone(image), recording: Recording{initial: image}}
	name := strconv.Itoa(d.devices)
	d.root.AddChild(name, d.root.NewPersistentInode(context.Background(), d.device, fs.StableAttr{}), false)
	return filepath.Join(d.fuseDir, name)
}

// Mount mounts an image on the directory of an unmounted disk, and starts a new recording.
func (d *Disk) Mount(image Image) {
	d.t.Helper()
	d.run("mount", "-t", d.fileSystem, "-o", "loop", d.newDevice(image), d.dir)
}

// Unmount waits until no process uses the disk, and unmounts it. The recording ends with the writes of the unmount itself.
func (d *Disk) Unmount() Recording {
	d.t.Helper()
	var err error
	testkit.Eventually(d.t, "no process uses "+d.dir, func() bool {
		err = d.tryUnmount()
		return err != unix.EBUSY
	})
	testkit.Must(d.t, err)
	d.device.mu.Lock()
	defer d.device.mu.Unlock()
	recording := d.device.recording
	d.device.recording, d.device.image = Recording{}, Image{} // the kernel may remember the file for long
	return recording
}

// Cut cuts the power and restores it. All writes that have not been flushed are lost. Kill the processes that use the disk first.
func (d *Disk) Cut() {
	d.t.Helper()
	at := time.Now()
	d.Mount(d.Unmount().Cut(at, 0, nil))
}

// Sync writes back the page cache and flushes the disk.
func (d *Disk) Sync() {
	d.t.Helper()
	d.run("sync", "-f", d.dir)
}

// IgnoreFlushes makes the disk acknowledge flushes without performing them, until it is unmounted. [Disk.Cut] then returns the disk to
// the last flush before this call.
func (d *Disk) IgnoreFlushes() {
	d.device.mu.Lock()
	defer d.device.mu.Unlock()
	d.device.ignoresFlushes = true
}

func (d *Disk) run(program string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
}
