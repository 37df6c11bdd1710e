package backups

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/backup"
)

// moveCommand returns the shell command that moves chains to the subdirectory old.
func moveCommand(repo backup.Repository, names []string) string {
	old := repo.Path(backup.OldFolder)
	if repo.Dir == "" {
		return fmt.Sprintf("for c in %s; do aws s3 mv --recursive %s/ %s/$c/; done", strings.Join(names, " "), repo.Path("$c"), old)
	}
	var paths []string
	for _, name := range names {
		paths = append(paths, repo.Path(name))
	}
	return fmt.Sprintf("mkdir -p %s && mv %s %s", old, strings.Join(paths, " "), old)
}
