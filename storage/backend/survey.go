package backend

import (
	"fmt"
	"os" //determinism:ok bbolt maps a real file and takes an *os.File

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// A survey is the scan that validates a file before bbolt opens it for writing. The scan also rebuilds the freelist.
//
// The backend runs bbolt with NoFreelistSync, because every commit would otherwise write the whole freelist. bbolt then has to scan all
// pages whenever it opens the file for writing. The survey has just read the same pages, so it saves bbolt that second scan:
//
//  1. openSurveyed opens the file read-only, and scans all buckets except Key.
//  2. The caller reads Key with [Rows] to build its index, which records the remaining pages. Otherwise Usage.Complete reads them.
//  3. generation.settle or [Staged.Finish] writes the freelist into the file.
//  4. openAgain lets bbolt open the file for writing. bbolt loads the freelist, and its first commit frees the pages of the list.

// openSurveyed opens a file read-only and starts its survey.
func openSurveyed(path string, o Options, justWritten bool) (*DB, error) {
	d := newDB(o)
	d.justWritten = justWritten
	err := d.open(path, os.O_RDWR, bbolt.Options{ReadOnly: true})
	if err == nil {
		d.usage, err = boltfile.ScanUsage(d.file, Key)
	}
	if err == nil {
		err = d.requireBuckets()
	}
	if err != nil {
		d.abandon()
		return nil, fmt.Errorf("open %s: %w", path, classify(err))
	}
	return d, nil
}

// openAgain reopens a surveyed file for writing. After an error the caller must abandon h.
func (h *handle) openAgain(path string, o Options) error {
	err := h.closeBolt()
	if err == nil {
		h.bolt, h.file, h.usage = nil, nil, nil
		err = h.openToWrite(path, os.O_RDWR, o)
	}
	if err != nil {
		return noSpace(classify(err))
	}
	h.noteNewest()
	return nil
}
