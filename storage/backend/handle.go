package backend

import (
	"os" //determinism:ok bbolt maps a real file and takes an *os.File

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// handle is one open bbolt file. A defragmentation exchanges the handle of a [DB] while readers use it.
type handle struct {
	// justWritten turns readAhead off. What the page cache has not kept of such a file does not fit into it, and requesting all of that at
	// once would stall the disk.
	justWritten bool

	bolt     *bbolt.DB
	file     *os.File // bbolt's; ours to close only when bbolt can no longer be asked to
	pageSize int
	mapping  Mapping
	gate     gate
	// failed is the error of the Commit that ended this handle; see the package comment.
	failed error
	// writing is the id of the last write transaction.
	writing int
	// newest is what a commit leaves as it is, and checks first.
	newest metaPage
	// usage is set during a survey, until the file is reopened for writing.
	usage *boltfile.Usage
	// readers is a reference count, which DB.mu guards.
	readers int
}

// acquire returns the current handle for a reader. A defragmentation does not close it before release.
func (d *DB) acquire() *handle {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readers++
	return d.handle
}

func (d *DB) release(h *handle) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h.readers--
}

// handleOf returns the handle of an open read transaction.
func (d *DB) handleOf(tx *bbolt.Tx) *handle {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.retired != nil && d.retired.bolt == tx.DB() {
		return d.retired
	}
	return d.handle
}

// exchange gives h to all later readers and commits. Earlier readers keep the retired handle.
func (d *DB) exchange(h *handle) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.retired, d.handle = d.handle, h
}

// dropRetired forgets the retired handle and returns true, unless the handle still has readers.
func (d *DB) dropRetired() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.retired != nil && d.retired.readers > 0 {
		return false
	}
	d.retired = nil
	return true
}
