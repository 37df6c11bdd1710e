package server

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// nestedData refuses to bootstrap a cluster in a directory that has a data directory directly below it. That is where a restore for several
// members, or a copy into an existing directory, puts the data, and an empty cluster in its place would look like data loss.
func nestedData(cfg *Config) error {
	files := env.Dir(cfg.DataDir)
	names, err := files.List("")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("list data directory: %w", err)
	}
	found := slices.DeleteFunc(names, func(name string) bool { return !isDataDirectory(files, name) })
	if len(found) == 0 {
		return nil
	}
	own := found[max(0, slices.Index(found, cfg.Name))]
	return wrong("data-dir", "%s has no data itself, but contains data directories (%s), so no new cluster is bootstrapped in it. Use this "+
		"member's directory, such as --data-dir %s, or move its contents up one level. To bootstrap an empty cluster, move them away",
		cfg.DataDir, strings.Join(found, ", "), filepath.Join(cfg.DataDir, own))
}

// isDataDirectory recognizes a data directory of QuorumKV or of etcd. Files and unreadable directories, such as lost+found, are neither.
func isDataDirectory(files env.FS, dir string) bool {
	names, _ := files.List(dir)
	etcd, _ := files.List(path.Join(dir, datadir.Etcd))
	return slices.Contains(names, datadir.Identity) && slices.Contains(names, datadir.HardState) || slices.Contains(etcd, "snap")
}
