package hosts

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Volume is a file system that a test can fill and freeze. Its methods are not safe for concurrent use.
type Volume struct {
	t      cluster.T
	dir    string
	filler *os.File     // nil unless the volume is filled
	thaw   func() error // nil unless the volume is frozen
}

// MountExt4 mounts an empty ext4 volume on dir until the test ends. The file system's metadata takes about 1 % of its size, and the
// journal 4 MiB. Its files do not count against a memory limit, as they would on a tmpfs.
func MountExt4(t cluster.T, dir string, bytes int64) *Volume {
	t.Helper()
	return MountVolume(t, dir, bytes, "mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-N", "1024", "-J", "size=4")
}

// MountVolume is like [MountExt4], with a command that formats the image.
func MountVolume(t cluster.T, dir string, bytes int64, mkfs ...string) *Volume {
	t.Helper()
	mount(t, dir, func() error {
		image, err := os.CreateTemp(filepath.Dir(dir), "volume")
		if err != nil {
			return err
		}
		defer os.Remove(image.Name()) // the loop device keeps it open
		if err := errors.Join(image.Truncate(bytes), image.Close()); err != nil {
			return err
		}
		if err := run(append(mkfs, image.Name())...); err != nil {
			return err
		}
		return run("mount", "-o", "loop", image.Name(), dir)
	})
	v := &Volume{t: t, dir: dir}
	t.Cleanup(v.Reset)
	return v
}

// Fill allocates space until at most the given number of bytes is free. The file has no name, so a member cannot see it.
func (v *Volume) Fill(free int64) {
	v.t.Helper()
	if err := v.fill(free); err != nil && !errors.Is(err, unix.ENOSPC) {
		v.t.Fatalf("fill %s: %v", v.dir, err)
	}
}

func (v *Volume) fill(free int64) (err error) {
	if v.filler == nil {
		if v.filler, err = os.OpenFile(v.dir, os.O_WRONLY|unix.O_TMPFILE, 0o600); err != nil {
			return err
		}
	}
	var fs unix.Statfs_t
	info, err := v.filler.Stat()
	if err := errors.Join(err, unix.Statfs(v.dir, &fs)); err != nil {
		return err
	}
	if excess := int64(fs.Bavail)*int64(fs.Bsize) - free; excess > 0 {
		return unix.Fallocate(int(v.filler.Fd()), 0, info.Size(), excess)
	}
	return nil
}

// Freeze blocks all writes to the volume until [Volume.Reset]. A blocked process cannot be killed before then.
func (v *Volume) Freeze() {
	v.t.Helper()
	if v.thaw != nil {
		return
	}
	// The shell thaws the volume when its input is closed, which also happens if the test is killed.
	shell := exec.Command("sh", "-c", `trap '' PIPE; fsfreeze -f "$0" || exit; echo; read _; fsfreeze -u "$0"`, v.dir)
	shell.Stderr, shell.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true}
	input, inputErr := shell.StdinPipe()
	output, outputErr := shell.StdoutPipe()
	err := errors.Join(inputErr, outputErr, shell.Start())
	if err == nil {
		v.thaw = func() error { return errors.Join(input.Close(), shell.Wait()) }
		_, err = output.Read(make([]byte, 1))
	}
	if err != nil {
		v.t.Fatalf("freeze %s: %v", v.dir, err)
	}
}

// Reset undoes [Volume.Freeze] and [Volume.Fill].
func (v *Volume) Reset() {
	v.t.Helper()
	var err error
	if v.thaw != nil {
		err = v.thaw()
	}
	if v.filler != nil {
		err = errors.Join(err, v.filler.Close())
	}
	v.thaw, v.filler = nil, nil
	if err != nil {
		v.t.Errorf("reset %s: %v", v.dir, err)
	}
}

// MountTmpfs mounts a tmpfs on dir until the test ends. It has the default size, which is half of the machine's memory.
func MountTmpfs(t cluster.T, dir string) {
	t.Helper()
	mount(t, dir, func() error { return unix.Mount("tmpfs", dir, "tmpfs", 0, "") })
}

func mount(t cluster.T, dir string, do func() error) {
	t.Helper()
	err := errNotIsolated
	if err == nil {
		err = do()
	}
	if err != nil {
		t.Fatalf("mount a volume on %s: %v", dir, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil { // a member may still be running
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatalf("mount a volume on %s: %v", dir, err)
	}
}
