package takeover

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// With --wal-dir, the member's directory "wal" is a symbolic link to a new subdirectory there. Offline commands thus need no flag, and the
// successor of a wiped member never opens the old WAL.

// walPrefix begins the name of that subdirectory.
const walPrefix = "quorumkv-"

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
	case isLink(inside) || env.IsMountPoint(inside):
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

// checkWALDir is inspectWALDir for a start: it also corrects the link of a data directory that was moved or copied.
func (p *preparation) checkWALDir(dir string) error {
	if err := p.inspectWALDir(dir); err != nil {
		return err
	}
	place, target := filepath.Join(p.path(dir), datadir.WAL), p.ownWAL(dir)
	if target == "" {
		return nil
	}
	text := linkText(place, target)
	if now, _ := os.Readlink(place); now == text || sameFile(place, target) && filepath.IsAbs(text) {
		return nil
	}
	p.Logger.Info("updating the link to the WAL", "link", place, "target", target)
	tmp := path.Join(dir, datadir.WAL+".tmp")
	if err := remove(p.Files, tmp); err != nil {
		return err
	}
	if err := os.Symlink(text, p.path(tmp)); err != nil {
		return err
	}
	return rename(p.Files, tmp, path.Join(dir, datadir.WAL))
}

// ownWAL returns the subdirectory of --wal-dir that has the name which the member's link ends with, or "". The name is random, so the
// subdirectory has this member's WAL.
func (p *preparation) ownWAL(dir string) string {
	text, _ := os.Readlink(filepath.Join(p.path(dir), datadir.WAL))
	name := filepath.Base(text)
	if target := filepath.Join(p.walDir, name); p.walDir != "" && strings.HasPrefix(name, walPrefix) && exists(target) {
		return target
	}
	return ""
}

// linkText returns the content of the link at place. It is relative if a directory with the nested layout has the WAL inside it, so that
// the directory can be moved and copied. The link of a flat directory is absolute, because --force-new-cluster moves it further down.
func linkText(place, target string) string {
	member, err := filepath.Abs(filepath.Dir(place))
	if parent := filepath.Base(filepath.Dir(member)); err != nil || parent != datadir.Etcd && parent != datadir.NewRoot {
		return target
	}
	root := filepath.Join(member, "../..")
	inside, err := filepath.Rel(root, target)
	if err != nil || !filepath.IsLocal(inside) || !sameFile(member+"/../..", root) { // "member" may be a link itself
		return target
	}
	return filepath.Join("../..", inside)
}

// inspectWALDir fails if the WAL of an existing member, whose files are in dir, is not where the flags say. It changes nothing.
func (p *preparation) inspectWALDir(dir string) error {
	place, top := filepath.Join(p.path(dir), datadir.WAL), p.path(datadir.WAL)
	if dir != "" && exists(top) && !sameFile(top, p.WALDir) {
		return fmt.Errorf("%w: %s is not used with the layout below member/. Move it aside. To put the WAL on another disk, use --wal-dir",
			datadir.ErrLayout, top)
	}
	// The two usual places stand for the member's own, whatever its layout is.
	if p.WALDir == "" || samePath(p.WALDir, top) && !isLink(place) || samePath(p.WALDir, p.path(datadir.EtcdWAL)) || p.ownWAL(dir) != "" {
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
	from, to := shellword.Quote(place), shellword.Quote(want)
	if isLink(place) { // if this data directory is a copy, the original still needs that WAL
		return WALDirError(fmt.Sprintf("%s does not have this member's WAL, which is in %s. To copy it there and correct the link, run: "+
			"mkdir -p %s && cp -a %s/. %s && ln -sfn %s %s", p.WALDir, target, to, from, to, to, from))
	}
	return WALDirError(fmt.Sprintf("%s does not have this member's WAL, which is in %s. To move it, replace that directory with a symbolic "+
		"link: mkdir -p %s && mv %s/* %s && rmdir %s && ln -s %s %s", p.WALDir, place, to, from, to, from, to, from))
}

// checkPreparedWAL fails if the directory of a new member has a link or a mount point for the WAL, but --wal-dir names another place.
func (p *preparation) checkPreparedWAL(dir string) error {
	place := filepath.Join(p.path(dir), datadir.WAL)
	prepared := isLink(place) || env.IsMountPoint(place)
	if !prepared || p.walDir == "" || sameFile(place, p.walDir) {
		return nil
	}
	return WALDirError(fmt.Sprintf("%s is not the only place for the WAL, because %s is a link or a mount point. Remove one of the two",
		p.WALDir, place))
}

// clearPlaceOfWAL lets the flags decide where a new member has its WAL. It removes the link that an interrupted creation has made, and a
// directory that would take the place of the link.
func (p *preparation) clearPlaceOfWAL(dir string) error {
	name := path.Join(dir, datadir.WAL)
	text, _ := os.Readlink(p.path(name))
	ownLink := strings.HasPrefix(filepath.Base(text), walPrefix)
	inTheWay := p.walDir != "" && !sameFile(p.path(name), p.walDir)
	entries, err := p.Files.List(name)
	interrupted, empty := exists(p.path(path.Join(dir, datadir.Creating))), err == nil && len(entries) == 0
	if interrupted && (ownLink || inTheWay) {
		return env.RemoveAll(p.Files, name)
	}
	if empty && inTheWay {
		return remove(p.Files, name)
	}
	return nil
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
	target := filepath.Join(w.parent, fmt.Sprintf("%s%016x", walPrefix, w.rand.Uint64()))
	if _, err := env.MakeOSDir(target); err != nil {
		return err
	}
	return os.Symlink(linkText(place, target), place)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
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
