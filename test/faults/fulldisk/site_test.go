package fulldisk

import (
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// mountKind mounts an empty volume of ext4, xfs or btrfs, or skips the test if the kernel lacks that file system.
func mountKind(t *testing.T, kind, dir string, bytes int64) *hosts.Volume {
	t.Helper()
	requireFileSystem(t, kind)
	return hosts.MountVolume(t, dir, bytes, map[string][]string{
		"ext4": {"mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-J", "size=4"}, "xfs": {"mkfs.xfs", "-q"}, "btrfs": {"mkfs.btrfs", "-q"},
	}[kind]...)
}

func requireFileSystem(t *testing.T, kind string) {
	t.Helper()
	if r := cluster.Run(t, "/bin/sh", []string{"-c", `grep -qw $0 /proc/filesystems || modprobe $0`, kind}, timeout); r.Code != 0 {
		t.Skipf("the kernel lacks %s", kind)
	}
}

func shell(t *testing.T, dir, script string) {
	t.Helper()
	if r := cluster.Run(t, "/bin/sh", []string{"-ec", `cd "$0"; ` + script, dir}, timeout); r.Code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", script, r.Code, r.Stdout, r.Stderr)
	}
}

// site is the place of one cell of the table: a directory for data directories, and a directory on another volume for a WAL.
type site struct {
	t             *testing.T
	root, walDisk string
	mounted       string // the mount point of walDisk, if any
}

func newSite(t *testing.T, volume, walVolume string) *site {
	s := &site{t: t, root: tempDirIn(t, volume), walDisk: tempDirIn(t, walVolume)}
	t.Cleanup(s.unmountWAL)
	return s
}

func tempDirIn(t *testing.T, parent string) string {
	dir, err := os.MkdirTemp(parent, "")
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, os.RemoveAll(dir)) })
	return dir
}

func (s *site) path(name string) string { return filepath.Join(s.root, name) }

// placeWAL moves a WAL directory, which need not exist yet, behind a link or on a mount point.
func (s *site) placeWAL(wal, placement string) {
	shell(s.t, s.root, "mkdir -p "+wal)
	if placement == "inside" {
		return
	}
	shell(s.t, s.root, fmt.Sprintf("cp -a %s/. %s && rm -r %[1]s", wal, s.walDisk))
	if placement == "link" {
		testkit.Must(s.t, os.Symlink(s.walDisk, wal))
		return
	}
	shell(s.t, s.root, fmt.Sprintf("mkdir %s %s/lost+found", wal, s.walDisk))
	s.mountWAL(wal)
}

func (s *site) mountWAL(wal string) {
	testkit.Must(s.t, unix.Mount(s.walDisk, wal, "", unix.MS_BIND, ""))
	s.mounted = wal
}

func (s *site) unmountWAL() {
	if s.mounted != "" {
		testkit.Must(s.t, unix.Unmount(s.mounted, unix.MNT_DETACH))
		s.mounted = ""
	}
}

// bake makes the site the lower layer of an overlay at the same path, as in a container image.
func (s *site) bake() {
	wal, upper, work := s.mounted, tempDirIn(s.t, filepath.Dir(s.root)), tempDirIn(s.t, filepath.Dir(s.root))
	s.unmountWAL()
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,redirect_dir=off", s.root, upper, work)
	testkit.Must(s.t, unix.Mount("overlay", s.root, "overlay", 0, options))
	s.t.Cleanup(func() {
		s.unmountWAL()
		testkit.Must(s.t, unix.Unmount(s.root, unix.MNT_DETACH))
	})
	if wal != "" {
		s.mountWAL(wal)
	}
}

// contents has a description of each file, link and directory, by path.
type contents map[string]string

// readContents reads directory trees without following links.
func readContents(t *testing.T, dirs ...string) contents {
	t.Helper()
	c := contents{}
	for _, dir := range dirs {
		testkit.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case entry.IsDir():
				c[path] = "directory"
			case entry.Type() == fs.ModeSymlink:
				c[path], err = os.Readlink(path)
			default:
				c[path], err = checksum(path)
			}
			return err
		}))
	}
	return c
}

func checksum(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := crc32.NewIEEE()
	bytes, err := io.Copy(sum, file)
	return fmt.Sprintf("%d bytes with the checksum %08x", bytes, sum.Sum32()), err
}

// expectUnchanged reads the same directories again.
func (c contents) expectUnchanged(t *testing.T, what string, dirs ...string) {
	t.Helper()
	now, changes := readContents(t, dirs...), map[string]bool{}
	for _, side := range []contents{c, now} {
		for path := range side {
			if c[path] != now[path] {
				changes[fmt.Sprintf("%s: %q became %q", path, c[path], now[path])] = true
			}
		}
	}
	if len(changes) > 0 {
		t.Errorf("%s has changed:\n%s", what, strings.Join(slices.Sorted(maps.Keys(changes)), "\n"))
	}
}
