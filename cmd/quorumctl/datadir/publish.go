package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
)

// Publish gives a folder its name, durably. Whoever makes a data directory makes it under another name first, so that no server starts
// on half of one.
func Publish(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(to)); err != nil {
		return fmt.Errorf("sync the parent directory of %s: %w", to, err)
	}
	return nil
}
