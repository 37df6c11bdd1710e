package settings

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/storage/datadir"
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

// checkHiddenEtcdData refuses to start an empty member in place of an etcd that used a configuration file. With such a file, etcd ignores
// its environment variables, and Debian's unit always sets ETCD_DATA_DIR. Here the variable takes precedence.
func (l *loader) checkHiddenEtcdData() {
	if l.file == nil || l.taken["data-dir"].where != "ETCD_DATA_DIR" {
		return
	}
	etcds := cmp.Or(l.file["data-dir"].text, cmp.Or(l.file["name"].text, "default")+etcdSuffix)
	if !isDir(filepath.Join(etcds, datadir.Etcd, "snap")) {
		return
	}
	if found, err := hasData(l.cfg.DataDir); err == nil && !found {
		l.wrong("ETCD_DATA_DIR: %s has no data, but %s does, and etcd would use that directory, because it ignores environment variables "+
			"when it has a configuration file. To use that data, remove the ETCD_ variables or set them to the file's values. "+
			"To start without it, set --data-dir", l.cfg.DataDir, etcds)
	}
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
