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

// Create creates the ballast, unless it exists. It writes zeros if the volume cannot reserve space.
func Create(f env.FS, bytes uint64) error {
	if err := f.Reserve(datadir.Ballast, int64(bytes)); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	file, err := f.Create(datadir.Ballast, int64(bytes))
	if err != nil {
		return err
	}
	return file.Close()
}

// Keep tells whether there is a ballast, and removes one of another size.
func Keep(f env.FS, bytes uint64) (found bool, err error) {
	size, found, err := sizeOf(f)
	if found && size != bytes {
		return true, Remove(f)
	}
	return found, err
}

func sizeOf(f env.FS) (bytes uint64, found bool, err error) {
	file, err := f.Open(datadir.Ballast)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("check the ballast file: %w", err)
	}
	size, err := file.Size()
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, false, fmt.Errorf("check the ballast file: %w", err)
	}
	return uint64(size), true, nil
}

// Remove releases the ballast, if there is one.
func Remove(f env.FS) error {
	if err := f.Remove(datadir.Ballast); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release the ballast: %w", err)
	}
	return nil
}

// MakeRoom releases the ballast if the volume has that many free bytes only without it.
func MakeRoom(f env.FS, bytes uint64) error {
	free, err := f.Free("")
	if err != nil || free >= bytes {
		return err
	}
	size, _, err := sizeOf(f)
	if err != nil || free+size < bytes {
		return err
	}
	return Remove(f)
}

// Available returns the free space of the volume after the release of the ballast.
func Available(f env.FS) (bytes uint64, err error) {
	free, err := f.Free("")
	if err != nil {
		return 0, err
	}
	size, _, err := sizeOf(f)
	return free + size, err
}

// Spend does work that may find the disk full, and once more if there is a ballast to release.
func Spend(f env.FS, work func() error) error {
	err := work()
	if errors.Is(err, env.ErrNoSpace) && f.Remove(datadir.Ballast) == nil {
		err = work()
	}
	return err
}
