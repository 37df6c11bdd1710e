package location

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// SplitChain returns the repository and the chain if name is the directory of one chain, and otherwise name and nil.
func SplitChain(name string) (repository string, named *chain.Chain) {
	if objstore.IsURL(name) {
		url := strings.TrimRight(name, "/")
		parent, base, _ := strings.CutLast(url, "/")
		if c, ok := archive.ParseChain(base); ok && HasKey(url) {
			return parent, &c
		}
		return name, nil
	}
	full, _ := filepath.Abs(name) // without a working directory, reading name fails too
	c, ok := archive.ParseChain(filepath.Base(full))
	required := full
	if !ok {
		c, ok = chain.Parse(filepath.Base(full))
		required = filepath.Join(full, chain.BaseName)
	}
	if _, missing := os.Lstat(required); ok && missing == nil {
		return filepath.Dir(full), &c
	}
	return name, nil
}
