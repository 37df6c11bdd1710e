package main

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// compressPages replaces each file in dir with FILE.gz. It sets the times of the files and of dir, because nfpm copies the times of a
// directory tree into the packages.
func compressPages(dir string, at time.Time) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		page := filepath.Join(dir, entry.Name())
		text, err := os.ReadFile(page)
		if err != nil {
			return err
		}
		if err := writeGzip(page+".gz", text); err != nil {
			return err
		}
		if err := errors.Join(os.Chtimes(page+".gz", at, at), os.Remove(page)); err != nil {
			return err
		}
	}
	return os.Chtimes(dir, at, at)
}
