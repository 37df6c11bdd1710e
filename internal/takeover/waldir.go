package takeover

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// With --wal-dir, the member's directory "wal" is a symbolic link to a new subdirectory there. Offline commands thus need no flag, and the
// successor of a wiped member never opens the old WAL.

// WALDirError says that --wal-dir does not fit the data directory.
type WALDirError string

func (e WALDirError) Error() string { return string(e) }

// separateWALDir returns the absolute path of the directory for a WAL that is not simply inside the data directory, or "".
func separateWALDir(c Config, layout datadir.Layout) (string, error) {
	flat := layout == datadir.Flat || layout == datadir.Empty && !c.EtcdLayout
	inside := c.path(datadir.EtcdWAL)
	switch {
	case flat && (c.WALDir == "" || samePath(c.WALDir, c.path(datadir.WAL))):
		return "", nil
	case c.WALDir != "" && !samePath(c.WALDir, inside):
		return filepath.Abs(c.WALDir)
	case isLink(inside) || isMountPoint(inside):
		return filepath.Abs(inside)
	}
	return "", nil
}

// etcdWALPath is where etcd has its WAL.
func (p *preparation) etcdWALPath() string {
	if p.walDir != "" {
		return p.walDir
	}
	return p.path(datadir.EtcdWAL)
}

// checkWALDir fails if the WAL of an existing member, whose files are in dir, is not where the flags say.
func (p *preparation) checkWALDir(dir string) error {
	place, top := filepath.Join(p.path(dir), datadir.WAL), p.path(datadir.WAL)
	if dir != "" && exists(top) && !sameFile(top, p.WALDir) {
		return fmt.Errorf("%w: %s is not used with the layout below member/. Remove it. To put the WAL on another disk, use --wal-dir",
			datadir.ErrLayout, top)
	}
	// The two usual places stand for the member's own, whatever its layout is.
	if p.WALDir == "" || samePath(p.WALDir, top) && !isLink(place) || samePath(p.WALDir, p.path(datadir.EtcdWAL)) {
		return nil
	}
	target, err := filepath.EvalSymlinks(place)
	switch {
	case err != nil && isLink(place):
		return WALDirError(fmt.Sprintf("%s: the link %s is broken (%v). Mount the disk that has the WAL, or correct the link", p.WALDir, place, err))
	case sameFile(place, p.WALDir), isLink(place) && sameFile(filepath.Dir(target), p.WALDir):
		return nil
	}
	want, err := filepath.Abs(p.WALDir)
	if err != nil {
		return err
	}
	from, to, removal := shellword.Quote(place), shellword.Quote(want), "rmdir"
	if isLink(place) {
		removal = "rm"
	}
	return WALDirError(fmt.Sprintf("%s does not have this member's WAL, which is in %s. To move it, replace that directory with a symbolic "+
		"link: mkdir -p %s && mv %s/* %s && %s %s && ln -s %s %s", p.WALDir, place, to, from, to, removal, from, to, from))
}

// walElsewhere is the directory of a member whose WAL will be created below parent.
type walElsewhere struct {
	env.FS
	parent string
	rand   *rand.Rand
}

// MkdirAll creates the WAL directory as a link.
func (w walElsewhere) MkdirAll(dir string) error {
	place := w.MapPath(datadir.WAL)
	if dir != datadir.WAL || exists(place) {
		return w.FS.MkdirAll(dir)
	}
	target := filepath.Join(w.parent, fmt.Sprintf("quorumkv-%016x", w.rand.Uint64()))
	if _, err := env.MakeOSDir(target); err != nil {
		return err
	}
	return os.Symlink(target, place)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// isMountPoint also recognizes a bind mount, which has the device number of its parent. A rename between two mounts fails with EXDEV before
// the system looks for the file.
func isMountPoint(dir string) bool {
	const missing = ".quorumkv-no-such-file"
	return errors.Is(os.Rename(filepath.Join(dir, missing), filepath.Join(filepath.Dir(dir), missing)), syscall.EXDEV)
}

func samePath(a, b string) bool {
	a, errA := filepath.Abs(a)
	b, errB := filepath.Abs(b)
	return errA == nil && errB == nil && a == b
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
