package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// The default data directories are the member's name with one of these suffixes.
const (
	ownSuffix  = ".quorumkv"
	etcdSuffix = ".etcd"
)

// placeData chooses the data directory.
func (l *loader) placeData() {
	g := l.taken["data-dir"]
	switch g.by {
	case operator:
		l.cfg.DataDir = l.orLiteral(g, l.cfg.DataDir, "")
	case packager:
		l.cfg.DataDir = l.defaultDataDir(l.orLiteral(g, l.cfg.DataDir, ""), false)
	case nobody:
		l.cfg.DataDir = l.defaultDataDir(l.orLiteral(l.taken["name"], l.cfg.Name, ownSuffix), l.cfg.EtcdLayout)
	}
	if strings.HasPrefix(l.cfg.DataDir, "~") || strings.Contains(l.cfg.DataDir, "$") {
		l.warn("the data directory is literally named %q: only a shell expands ~ and $", l.cfg.DataDir)
	}
}

// defaultDataDir chooses between QuorumKV's default and etcd's: the one that exists, and QuorumKV's if both do. preferEtcd decides if neither
// exists. It is false for an image's default, because that directory is on the volume, and the working directory is not writable.
func (l *loader) defaultDataDir(own string, preferEtcd bool) string {
	if _, err := os.Lstat(own); !errors.Is(err, fs.ErrNotExist) {
		if etcds := l.cfg.Name + etcdSuffix; isDir(etcds) {
			l.warn("using the data directory %s, although etcd's default directory %s also exists: set --data-dir to choose one", own, etcds)
		}
		return own
	}
	if etcds := l.orLiteral(l.taken["name"], l.cfg.Name, etcdSuffix); preferEtcd || isDir(etcds) {
		return etcds
	}
	return own
}

// orLiteral returns value+suffix, unless the value was given with quotes or spaces around it, and a directory with that literal name exists.
// The data may be there, and an empty store beside it would look like data loss.
func (l *loader) orLiteral(g given, value, suffix string) string {
	plain, literal := value+suffix, g.literal+suffix
	if g.literal == g.text || literal == plain || !isDir(literal) {
		return plain
	}
	l.warn("using the existing data directory %q, whose name includes the quotes or spaces around the value of %s: to remove them, "+
		"stop the member and rename the directory to %s", literal, g.where, plain)
	return literal
}

// checkHiddenEtcdData refuses to bootstrap or take over while etcd, with the same settings, would use another directory that has data.
func (l *loader) checkHiddenEtcdData() {
	etcds, setting := l.etcdDataDir()
	other, err := os.Stat(etcds)
	if own, _ := os.Stat(l.cfg.DataDir); err != nil || os.SameFile(own, other) || len(l.cfg.Join) > 0 {
		return
	}
	// After a takeover, only the marker exists. A directory that this user cannot read may have data too.
	mayExist := func(name string) bool {
		_, err := os.Stat(filepath.Join(etcds, name))
		return err == nil || errors.Is(err, fs.ErrPermission)
	}
	if !mayExist(datadir.EtcdDatabase) && !mayExist(datadir.SnapMarker) {
		return
	}
	if found, err := inspect(l.cfg.DataDir); err == nil && found != ownData {
		l.wrong("%s selects the data directory %s, but etcd would use %s, which has data. To use that data, set --data-dir %s. "+
			"To start without it, set %s", cmp.Or(l.taken["data-dir"].where, "the default"), l.cfg.DataDir, etcds, shellword.Quote(etcds), setting)
	}
}

// etcdDataDir returns the data directory that etcd would use, and the setting that would make etcd use ours instead.
func (l *loader) etcdDataDir() (dir, setting string) {
	get := func(name string) string { return cmp.Or(l.flags[name].literal, l.etcdEnv[name].literal) }
	setting = "--data-dir " + shellword.Quote(l.cfg.DataDir)
	if l.file != nil {
		get = func(name string) string { return l.file[name].literal }
		setting = "data-dir to " + l.cfg.DataDir + " in the configuration file: with a file, etcd ignores flags and environment variables"
	}
	return cmp.Or(get("data-dir"), cmp.Or(get("name"), "default")+etcdSuffix), setting
}

// contents says whose data a directory has. With any data, the directory determines the member's cluster, and the bootstrap settings do not.
type contents int

const (
	noData contents = iota
	etcdData
	ownData
)

func inspect(dir string) (contents, error) {
	root, err := env.OpenReadOnly(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return noData, nil
	}
	if err != nil {
		return noData, err
	}
	defer root.Close()
	layout, err := datadir.Inspect(root.FS)
	if err != nil {
		return noData, fmt.Errorf("data directory %s: %w", dir, err)
	}
	files := root.FS
	switch layout {
	case datadir.EtcdData, datadir.EtcdDatabaseOnly:
		return etcdData, nil
	case datadir.Switching:
		return ownData, nil
	case datadir.Nested:
		files = env.Sub(files, datadir.Member)
	}
	if _, err := wal.LoadIdentity(files); errors.Is(err, fs.ErrNotExist) {
		return noData, nil // a first start that was interrupted leaves files, but no identity
	}
	return ownData, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
