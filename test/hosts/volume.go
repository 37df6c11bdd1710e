package hosts

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/cluster"
)

// MountExt4 mounts an empty ext4 volume on dir until the test ends. The file system's metadata takes about 1 % of its size, and the
// journal 4 MiB. Its files do not count against a memory limit, as they would on a tmpfs.
func MountExt4(t cluster.T, dir string, bytes int64) {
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
		if err := run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-N", "1024", "-J", "size=4", image.Name()); err != nil {
			return err
		}
		return run("mount", "-o", "loop", image.Name(), dir)
	})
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
