// Package ballast keeps space on the volume for when the disk is full. The ballast is a file that holds nothing: when a write
// finds no space, the file goes, and the write is tried again.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package ballast

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// The ballast is a fiftieth of the volume within bounds, but never more than a sixteenth: a volume of 200 MB has to
// hold two log segments, too.
const (
	fraction, maxFraction = 50, 16
	minBytes, maxBytes    = 64 << 20, 1 << 30
)

// For is the size of the ballast on a volume of that size.
func For(volume uint64) uint64 {
	return max(1, min(max(volume/fraction, minBytes), maxBytes, volume/maxFraction))
}

// Keep tells whether there is a ballast, and removes one of another size.
func Keep(f env.FS, bytes uint64) (found bool, err error) {
	file, err := f.Open(datadir.Ballast)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check the ballast file: %w", err)
	}
	size, err := file.Size()
	if err = errors.Join(err, file.Close()); err != nil {
		return false, fmt.Errorf("check the ballast file: %w", err)
	}
	if uint64(size) != bytes {
		return true, Remove(f)
	}
	return true, nil
}

// Remove releases the ballast, if there is one.
func Remove(f env.FS) error {
	if err := f.Remove(datadir.Ballast); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release the ballast: %w", err)
	}
	return nil
}

// Spend does work that may find the disk full, and once more if there is a ballast to release.
func Spend(f env.FS, work func() error) error {
	err := work()
	if errors.Is(err, env.ErrNoSpace) && f.Remove(datadir.Ballast) == nil {
		err = work()
	}
	return err
}
