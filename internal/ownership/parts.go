package ownership

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// part is an existing directory or file that two data directories can share.
type part struct {
	path string
	info fs.FileInfo // of the target, if path is a link
	// name is the usual name of a member's WAL, state or hard state, and otherwise empty.
	name string
	// current is set if that member is not one that a takeover or --force-new-cluster is still preparing.
	current bool
	// relocated is set if path is [Dir.WAL].
	relocated bool
}

// member returns the directory of the member's files.
func (d Dir) member() string {
	if layout, _ := datadir.Inspect(env.ReadOnlyDir(d.Path)); layout == datadir.Flat { // the caller reports an unusable layout
		return d.Path
	}
	return filepath.Join(d.Path, datadir.Member)
}

// parts lists outer parts first. The hard state stands for a copy with hard links, whose directories are its own. etcd's WAL directory and
// --wal-dir itself are not parts, because several members may have their subdirectories there.
func (d Dir) parts() (parts []part) {
	add := func(p part) {
		var err error
		if p.info, err = os.Stat(p.path); err == nil && (p.info.IsDir() || p.name == datadir.HardState) {
			parts = append(parts, p)
		}
	}
	add(part{path: filepath.Join(d.Path, datadir.Etcd)})
	add(part{path: filepath.Join(d.Path, datadir.Member)})
	// A start deletes the files of an unfinished member, and a link to its WAL may lead to the WAL that the original has used since.
	unfinished := []string{filepath.Join(d.Path, datadir.NewMember), filepath.Join(d.Path, datadir.NewRoot, filepath.Base(datadir.Member))}
	for i, member := range slices.Concat([]string{d.member()}, unfinished) {
		for _, name := range []string{datadir.WAL, datadir.State, datadir.HardState} {
			p := part{path: filepath.Join(member, name), name: name, current: i == 0}
			if p.current && name == datadir.WAL && d.WAL != "" {
				p.path, p.relocated = d.WAL, true
			}
			add(p)
		}
	}
	return parts
}

// withFiles adds the WAL segments and state files. A member overwrites them in place, so a hard link shares them.
func withFiles(parts []part) []part {
	patterns := map[string]string{datadir.WAL: "*.log", datadir.State: "*/db"}
	all := slices.Clone(parts)
	for _, p := range parts {
		if patterns[p.name] == "" {
			continue
		}
		names, _ := fs.Glob(os.DirFS(p.path), patterns[p.name]) // the patterns are constants
		for _, name := range names {
			file := filepath.Join(p.path, name)
			if info, err := os.Stat(file); err == nil {
				all = append(all, part{path: file, info: info})
			}
		}
	}
	return all
}

func (p part) is(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(p.info, info)
}

func (p part) isOpenAs(f *env.Lock) bool {
	info, err := f.Stat()
	return err == nil && os.SameFile(p.info, info)
}

// isExternal reports whether a symbolic link or a mount point leads to the part.
func (p part) isExternal() bool {
	_, err := os.Readlink(p.path)
	return err == nil || p.relocated || env.IsMountPoint(p.path)
}

// String returns the path, and also the target of a link.
func (p part) String() string {
	if target, err := os.Readlink(p.path); err == nil {
		return p.path + " (a link to " + target + ")"
	}
	return p.path
}

// realPath returns an absolute path without symbolic links, which could later be pointed at a copy.
func realPath(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(abs)
}
