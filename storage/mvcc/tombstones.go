package mvcc

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Tombstones computes the space that deleting keys takes in the file.
type Tombstones struct{ rows *backend.Appended }

// Tombstones begins a computation without any key.
func (v *View) Tombstones() Tombstones { return Tombstones{v.db.Appended(tombstoneBytes)} }

// Add adds keys of one length, in the order in which they are deleted.
func (t Tombstones) Add(keys, length int) {
	const tagBytes = 1
	t.rows.Add(keys, tagBytes+protowire.SizeBytes(length)+checksumBytes)
}

// Bytes is the least space that the commit of the deletions needs.
func (t Tombstones) Bytes() int64 { return t.rows.Bytes() }
