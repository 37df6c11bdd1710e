package etcddir

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
)

// Content summarizes the keys, users and roles in a member's database, so that members can compare them.
type Content struct {
	// Index is the last entry that the database reflects, and Revision is the store's revision after that entry.
	Index    uint64 `json:"index"`
	Revision int64  `json:"revision"`
	// Hashes has the hash of all keys that exist at a revision. It covers the last two multiples of each power of two, unless they are
	// compacted. Two members that are n revisions apart thus share a revision that is less than 2n behind both.
	Hashes map[int64]uint64 `json:"hashes"`
	// Access is the hash of the users, the roles and whether authentication is enabled. It is 0 if it is not known.
	Access uint64 `json:"access,omitempty"`
}

// A row of the bucket "key" is named by 8 bytes of revision, '_', and 8 bytes of sub-revision. A deletion has one more byte.
const revisionBytes, putKeyBytes = 8, 17

// keyHasher computes Content.Hashes in one pass over the rows. A hash is the sum of the checksums of each key's latest row. It does not
// depend on superseded rows, and therefore not on how far a compaction has come.
type keyHasher struct {
	latest    map[[16]byte]uint32 // by the hash of the key
	sum       uint64
	hashes    map[int64]uint64
	revision  int64
	compacted int64
}

func newKeyHasher() *keyHasher {
	return &keyHasher{latest: map[[16]byte]uint32{}, hashes: map[int64]uint64{}}
}

// add takes the next row. It skips malformed rows, which the conversion refuses.
func (h *keyHasher) add(row, value []byte) {
	if len(row) < putKeyBytes {
		return
	}
	var key [16]byte
	eachField(value, func(number protowire.Number, _ uint64, data []byte) {
		if number == 1 {
			digest := sha256.Sum256(data)
			copy(key[:], digest[:])
		}
	})
	h.sum -= uint64(h.latest[key])
	if len(row) == putKeyBytes && len(value) > 0 { // --bump-revision adds an empty row
		checksum := crc32.Checksum(value, castagnoli)
		h.latest[key] = checksum
		h.sum += uint64(checksum)
	} else {
		delete(h.latest, key)
	}
	h.revision = int64(binary.BigEndian.Uint64(row))
	if h.hashes[h.revision] = h.sum; len(h.hashes) > 1024 {
		h.prune()
	}
}

func (h *keyHasher) prune() {
	maps.DeleteFunc(h.hashes, func(r int64, _ uint64) bool { return r < h.compacted || h.revision-r >= 2*(r&-r) })
}

func (h *keyHasher) content(index uint64) *Content {
	h.revision = max(1, h.revision, h.compacted) // a compaction can remove the newest row
	h.hashes[h.revision] = h.sum
	h.prune()
	return &Content{Index: index, Revision: h.revision, Hashes: h.hashes}
}
