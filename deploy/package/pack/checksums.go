package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// writeChecksums writes SHA256SUMS for the other files in dir, in the format of sha256sum.
func writeChecksums(dir string) error {
	const name = "SHA256SUMS"
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var sums []byte
	for _, entry := range entries {
		if entry.Name() == name || entry.Name()[0] == '.' {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%s  %s\n", checksum(data), entry.Name())
	}
	return os.WriteFile(filepath.Join(dir, name), sums, 0o644)
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
