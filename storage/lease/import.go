package lease

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Import reads the leases of another bbolt file: one of etcd, or a copy of our own. They are new to the set's own file, and no key is
// attached yet. What was left of a lease's time is passed over: it has its full time again.
func Import(from *bbolt.Tx) (*Set, error) {
	s := NewSet()
	bucket := from.Bucket(backend.Lease)
	if bucket == nil {
		return s, nil // of an etcd that never had a lease
	}
	err := bucket.ForEach(func(k, v []byte) error {
		l, err := ImportRecord(k, v)
		if err == nil {
			s.Grant(l)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("import leases: %w", err)
	}
	return s, nil
}

// ImportRecord reads one lease of such a file: with our checksum or without.
func ImportRecord(key, stored []byte) (Lease, error) {
	for rest := stored; len(rest) > 0; {
		if rest[0] == tagChecksum {
			return decode(key, stored)
		}
		_, n := binary.Uvarint(rest[1:])
		if n <= 0 {
			break // decodeFields says what is wrong
		}
		rest = rest[1+n:]
	}
	return decodeFields(key, stored)
}
