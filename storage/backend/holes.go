package backend

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// ErrPagesInUse says that a reader may still need pages that the last commits have freed.
var ErrPagesInUse = errors.New("a reader still uses free pages")

// ReleaseFreePages returns the blocks of the free pages to the file system by punching holes. Unlike a defragmentation it needs no space,
// and the file keeps its size. Like the next commit, it destroys the state before the last commit. Only the owner calls it, between commits.
func (d *DB) ReleaseFreePages() error {
	if d.failed != nil {
		return fmt.Errorf("release free pages after a failed commit: %w", d.failed)
	}
	// A write transaction begins by freeing the pages that no reader needs any more. Later readers see only the last commit.
	tx, err := d.begin(true)
	if err != nil {
		return classify(err)
	}
	committed := tx.ID() - 1
	d.end(tx)
	stats := d.bolt.Stats()
	if stats.PendingPageN > 0 {
		return ErrPagesInUse
	}
	free, err := boltfile.FreeRuns(d.file, int64(committed))
	if err != nil {
		return fmt.Errorf("find the free pages: %w", err)
	}
	var pages int64
	for _, run := range free {
		pages += run.Pages
	}
	if pages != int64(stats.FreePageN) { // a corrupt page could hide pages that are in use
		return fmt.Errorf("the file has %d unreachable pages, but %d are free", pages, stats.FreePageN)
	}
	pageSize := int64(d.pageSize)
	for _, run := range free {
		if err := env.PunchHole(d.file, run.First*pageSize, run.Pages*pageSize); err != nil {
			return fmt.Errorf("release free pages: %w", err)
		}
	}
	return env.SyncHoles(d.file)
}

// CopiesOnWrite reports whether a commit needs disk space even for the free pages that it reuses.
func (d *DB) CopiesOnWrite() bool {
	h := d.acquire()
	defer d.release(h)
	return env.CopiesOnWrite(h.file)
}

// Holes returns the part of [DB.Size] that occupies no disk space. A commit needs space to reuse such pages.
func (d *DB) Holes() int64 {
	size := d.Size()
	h := d.acquire()
	defer d.release(h)
	info, err := h.file.Stat()
	if err != nil {
		return 0
	}
	return max(0, size-env.AllocatedBytes(info))
}
