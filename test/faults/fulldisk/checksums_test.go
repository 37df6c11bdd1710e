package fulldisk

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// btrfs repairs a file from its mirror only if it has checksums, which "chattr +C" disables. 0.5.0 set that attribute on its state files.
func TestFilesOnBtrfsHaveChecksums(t *testing.T) {
	m := newMember(t)
	mountKind(t, "btrfs", m.Dir, 600*mib)
	t.Cleanup(m.End)
	m.Use(previousRelease(t))
	m.Restart()
	m.write()
	m.Stop()
	if len(withoutChecksums(t, m.Dir)) == 0 {
		t.Fatal("0.5.0 has left no file without checksums")
	}

	m.Use(cluster.QuorumKV(t))
	m.Restart()
	m.quorumctl("defrag", "--endpoints", m.ClientURL())
	m.expectBlobs(m.blobs)
	m.Stop()
	if names := withoutChecksums(t, m.Dir); len(names) > 0 {
		t.Errorf("after a defragmentation, these files have no checksums: %q", names)
	}
}

func withoutChecksums(t *testing.T, dir string) (names []string) {
	const noCopyOnWrite = 0x00800000 // FS_NOCOW_FL
	testkit.Must(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		testkit.Must(t, err)
		file, err := os.Open(name)
		testkit.Must(t, err)
		defer file.Close()
		flags, err := unix.IoctlGetUint32(int(file.Fd()), unix.FS_IOC_GETFLAGS)
		if flags&noCopyOnWrite != 0 {
			names = append(names, name)
		}
		return err
	}))
	return names
}
